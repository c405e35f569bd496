// The image that stands in the place of RabbitMQ's (docker/): where people mount what they have, and what holds where they say nothing.
//
// A process is in it where the image's own settings are, /usr/local/share/leveret/image.conf: `docker exec` and scripts that clear their
// environment see the same as the broker.
#pragma once

#include "broker/config/config.h"

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

class Image {
public:
    /// `root`: "/", but for tests.
    explicit Image(std::filesystem::path root = "/") : root_(std::move(root)) {}

    /// Is this process in the image?
    [[nodiscard]] bool is_here() const;
    /// Of rabbitmq.conf, rabbitmq.config, advanced.config, conf.d and definitions.json.
    [[nodiscard]] std::filesystem::path config_directory() const;
    /// Where data lies that nobody has a place for.
    [[nodiscard]] std::filesystem::path usual_data_dir() const;
    /// `leveret` in what is mounted for RabbitMQ's data; else the usual one.
    [[nodiscard]] std::filesystem::path data_dir() const;

    /// The image's own settings, and what is there without being named: definitions.json, the cookie.
    void add_to(ConfigSources& sources) const;

private:
    [[nodiscard]] std::filesystem::path settings_file() const;
    [[nodiscard]] std::filesystem::path pid_file(const ConfigSources& sources) const;
    void add_cookie(ConfigSources& sources) const;

    std::filesystem::path root_;
};

/// Directories at which something is mounted, out of the text of /proc/self/mountinfo.
[[nodiscard]] std::vector<std::filesystem::path> mount_points(const std::string& mountinfo);

}  // namespace lvt::broker

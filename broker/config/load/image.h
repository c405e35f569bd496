// Image has the paths and defaults of the container image that replaces RabbitMQ's (docker/).
//
// A process runs in the image if /usr/local/share/leveret/image.conf exists. So `docker exec` and
// scripts that clear their environment see the same settings as the broker.
#pragma once

#include "broker/config/config.h"

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

class Image {
public:
    /// `root` is "/" except in tests.
    explicit Image(std::filesystem::path root = "/") : root_(std::move(root)) {}

    /// Returns whether this process runs in the image.
    [[nodiscard]] bool is_here() const;
    /// Returns the directory of rabbitmq.conf, rabbitmq.config, advanced.config, conf.d and
    /// definitions.json.
    [[nodiscard]] std::filesystem::path config_directory() const;
    /// Returns the data directory that is used if no volume is mounted.
    [[nodiscard]] std::filesystem::path usual_data_dir() const;
    /// Returns `leveret` in the volume for RabbitMQ's data, or else usual_data_dir().
    [[nodiscard]] std::filesystem::path data_dir() const;

    /// Adds the image's own settings, and the files that count without being named:
    /// definitions.json and the cookie.
    void add_to(ConfigSources& sources) const;

private:
    [[nodiscard]] std::filesystem::path settings_file() const;
    [[nodiscard]] std::filesystem::path pid_file(const ConfigSources& sources) const;
    void add_cookie(ConfigSources& sources) const;

    std::filesystem::path root_;
};

/// Returns the mount points in the text of /proc/self/mountinfo.
[[nodiscard]] std::vector<std::filesystem::path> mount_points(const std::string& mountinfo);

}  // namespace lvt::broker

// KitOptions: the settings of a kit that do not change while it runs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::testkit {

/// This says which broker a test broker stands in for.
struct Profile {
    /// Without it the broker is Leveret, and has all features.
    bool is_rabbitmq = true;
    bool is_4_2 = false;
    /// A feature that this RabbitMQ lacks does not exist. Otherwise its use causes a warning.
    bool is_strict = false;
    /// The test has configured which queues are replicated.
    bool chooses_replication = false;
    std::vector<std::string> plugins = {};

    bool has_plugin(std::string_view name) const { return std::ranges::count(plugins, name) > 0; }
};

struct KitOptions {
    /// The record drops its oldest events when it takes more memory than this.
    std::size_t record_bytes_max = 64 * 1024 * 1024;
    /// This is the default virtual host of calls.
    std::string vhost = "/";
    Profile profile = {};
    /// It gets each warning once, on any thread. It may be null.
    std::function<void(const std::string&)> show_warning = nullptr;
};

}  // namespace lvt::testkit

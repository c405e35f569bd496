// Implements leveret/leveret.h with leveret::Broker.
#include "broker/config/syntax/conf_file.h"
#include "leveret/broker.h"
#include "leveret/leveret.h"

#include <cstring>
#include <exception>

struct leveret_broker {
    explicit leveret_broker(leveret::Broker started)
        : broker(std::move(started)), url(broker.amqp_uri()) {}

    leveret::Broker broker;
    std::string url;
};

namespace {

/// Throws std::runtime_error if the broker cannot start.
leveret_broker* start_broker(const char* settings) {
    leveret::BrokerOptions options;
    const auto lines = lvt::broker::parse_conf(settings ? settings : "", "settings");
    if (lines.has_error()) throw std::runtime_error(lines.error().message);
    for (const lvt::broker::ConfLine& line : *lines)
        options.settings.insert_or_assign(line.key, line.value);
    return new leveret_broker(leveret::Broker::start(std::move(options)).value());
}

}  // namespace

leveret_broker* leveret_start(const char* settings, char* error, size_t error_size) {
    try {
        return start_broker(settings);
    } catch (const std::exception& failure) {
        if (error && error_size > 0) {
            std::strncpy(error, failure.what(), error_size - 1);
            error[error_size - 1] = '\0';
        }
        return nullptr;
    }
}

const char* leveret_url(const leveret_broker* broker) { return broker->url.c_str(); }

void leveret_stop(leveret_broker* broker) { delete broker; }

// MqttConfig holds the keys that decide how an MQTT session behaves. Its listeners are in
// Config::mqtt_ports.
#pragma once

#include <string>

namespace lvt::broker {

struct MqttConfig {
    std::string vhost = "/";
};

}  // namespace lvt::broker

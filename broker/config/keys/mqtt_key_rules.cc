// The keys of MQTT, except those of its listeners.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/optional_parts.h"
#include "broker/config/keys/takers.h"

namespace lvt::broker {
namespace {

const KeyRule kMqttKeyRules[] = {
    {"mqtt.vhost",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_text(value, kNameMax, d.mqtt.vhost);
     }},
};

}  // namespace

std::span<const KeyRule> mqtt_key_rules() { return kMqttKeyRules; }

}  // namespace lvt::broker

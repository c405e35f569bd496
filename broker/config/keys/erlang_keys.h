// Which key of rabbitmq.conf says the same as a term of an application's environment.
#pragma once

#include <string>

namespace lvt::broker {

/// `path`: "rabbitmq_management.listener.port". Most keys have their term's name; the others are listed. Empty: nothing here reads the
/// application. It need not be a key that there is.
[[nodiscard]] std::string key_of_term(const std::string& path);

/// Is there such a key, whether it has an effect or not?
[[nodiscard]] bool is_key(const std::string& key);
/// Is it accepted without looking at its value?
[[nodiscard]] bool is_idle_key(const std::string& key);

}  // namespace lvt::broker

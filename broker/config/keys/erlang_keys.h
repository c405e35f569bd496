// Maps the terms of an Erlang application's environment to the equivalent keys of rabbitmq.conf.
#pragma once

#include "broker/config/feature.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// `path` is for example "rabbitmq_management.listener.port". Most keys have their term's name, and
/// a table lists the others. Returns an empty string for an unknown application. The returned key
/// need not exist.
[[nodiscard]] std::string key_of_term(const std::string& path);

/// Returns that table, including the entries of the features.
[[nodiscard]] std::vector<RenamedTerm> renamed_terms();

/// Returns whether the key exists, with or without an effect.
[[nodiscard]] bool is_key(const std::string& key);
/// Returns whether the key is known, but idle or refused, so that the form of its value is unchecked.
[[nodiscard]] bool is_unsupported_key(const std::string& key);
/// Returns whether there are keys that continue this one with further words.
[[nodiscard]] bool is_key_prefix(const std::string& key);

}  // namespace lvt::broker

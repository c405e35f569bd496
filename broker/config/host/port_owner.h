// Finds the process that holds a TCP port of this machine, by reading /proc.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <string>

namespace lvt::broker {

/// Returns a string such as "rabbitmq (112)", or only the number if the user has no name.
[[nodiscard]] std::string user_text(uid_t user);

/// Returns a string such as "beam.smp (process 812) of user rabbitmq (112)". Only root sees another
/// user's processes; others get "a process of user rabbitmq (112)". The result is empty if no
/// socket holds the port, or if /proc is not mounted.
[[nodiscard]] std::string port_owner(std::uint16_t port, const std::filesystem::path& root = "/");

}  // namespace lvt::broker

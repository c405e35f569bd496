// Who holds a TCP port of this machine, as /proc tells it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <string>

namespace lvt::broker {

/// "rabbitmq (112)", or the number alone where the system knows no name.
[[nodiscard]] std::string user_text(uid_t user);

/// "beam.smp (process 812) of user rabbitmq (112)". Only root sees another user's process: for anybody else the answer is
/// "a process of user rabbitmq (112)". Empty where no socket holds the port, or /proc is not there.
[[nodiscard]] std::string port_owner(std::uint16_t port, const std::filesystem::path& root = "/");

}  // namespace lvt::broker

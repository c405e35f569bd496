// The exit codes of rabbitmqctl, which are those of sysexits.h.
#pragma once

namespace lvt::broker {

inline constexpr int kExitUsage = 64;
inline constexpr int kExitData = 65;
inline constexpr int kExitNoUser = 67;
inline constexpr int kExitUnavailable = 69;
inline constexpr int kExitSoftware = 70;
inline constexpr int kExitTimeout = 75;

}  // namespace lvt::broker

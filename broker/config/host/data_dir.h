// Where a broker keeps its data unless it is told: the same answer for the broker and for `leveret ctl`.
#pragma once

#include <filesystem>
#include <map>
#include <string>

namespace lvt::broker {

/// In falling precedence; empty ones count as absent.
inline constexpr const char* kDataDirVariables[] = {
    "LEVERET_DATA_DIR", "RABBITMQ_MNESIA_DIR", "RABBITMQ_MNESIA_BASE", "RABBITMQ_DATA_DIR"};

/// What the environment says; else in the image (image.h) what is mounted for RabbitMQ's data, or /var/lib/rabbitmq/leveret; else
/// /var/lib/rabbitmq where it exists and holds no RabbitMQ's data; else /var/lib/leveret.
[[nodiscard]] std::filesystem::path default_data_dir(
    const std::map<std::string, std::string>& environment);

/// A broker has been there.
[[nodiscard]] bool holds_data(const std::filesystem::path& directory);

/// The directory has the identity and the votes of a cluster node.
[[nodiscard]] bool belongs_to_cluster(const std::filesystem::path& directory);
/// While this file is in a data directory, the next start removes all data.
inline constexpr const char* kResetMarkFile = "reset";

/// This process's environment.
[[nodiscard]] std::map<std::string, std::string> process_environment();

}  // namespace lvt::broker

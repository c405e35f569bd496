// Definitions in RabbitMQ's JSON form: users, virtual hosts, permissions, policies, limits, exchanges, queues and bindings, as
// rabbitmqctl export_definitions and the management plugin write them (3.x and 4.x), and as they are imported.
#pragma once

#include "broker/auth/password_rule.h"
#include "broker/core/api/admin_request.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

class Topology;

struct ReadDefinitions {
    /// In an order in which each finds what it needs.
    std::vector<MetadataCommand> commands;
    /// Each pair has the index of a PutUser in `commands`, and its password. The caller must hash
    /// it before the import. A slow hash is left to it, because a file is read before the login.
    std::vector<std::pair<std::size_t, Bytes>> unhashed;
    /// What was left out or changed, one line each.
    std::vector<std::string> ignored;
    /// The file names the version of the broker that has exported it.
    bool is_export = false;
};

/// What an import is about.
enum class ImportScope : unsigned char {
    broker,
    /// One virtual host: all goes there, whatever virtual host it names. Users, permissions and virtual hosts are passed over.
    vhost,
};

/// `vhost`: where things belong that name no virtual host (the form that is exported for a single one). `random`: for the salts of
/// passwords in clear, which `passwords` may refuse. `storage`: of the JSON, which is gone afterwards; what it throws
/// comes through. invalid where a field is missing or of a wrong type; the message names it.
[[nodiscard]] Result<ReadDefinitions> read_definitions(
    std::string_view text, std::string_view vhost, Random& random,
    const PasswordRule& passwords = {}, ImportScope scope = ImportScope::broker,
    boost::json::storage_ptr storage = {});

/// If the definitions bring users of their own and do not mention `guest`, this adds the deletion
/// of the `guest` of a first start, whose password everyone knows.
void remove_factory_guest(const Topology& topology, ReadDefinitions& definitions);

/// To be asked of the core.
[[nodiscard]] ChangeDefinitions import_of(ReadDefinitions definitions);

/// What stopped an import, for a human being; empty: nothing did.
[[nodiscard]] std::string fault_of_import(const AdminReply& reply);
/// What an import has left out, one line each: for the log.
[[nodiscard]] std::vector<std::string> passed_over_by_import(const AdminReply& reply);
/// The warnings for the client that asked for an import: `ignored` (of ReadDefinitions), then what
/// the core left out. A very long list is cut, and its last line counts the rest.
[[nodiscard]] boost::json::array import_warnings(
    const std::vector<std::string>& ignored, const AdminReply& reply);

/// Everything that survives a restart, but what every virtual host has by itself: Topology::durable_commands(). Any thread.
/// `queue_type` is the default of the virtual hosts that have none; see configured_queue_type().
[[nodiscard]] boost::json::object write_definitions(
    const std::vector<MetadataCommand>& durable_commands, std::string_view version,
    ByteView queue_type = {});

}  // namespace lvt::broker

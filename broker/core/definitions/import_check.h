// Definitions that are to be imported, held against what the broker has, before anything of them is changed.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace lvt::broker {

/// One that is under way: its commands are looked at, some a turn, and then carried out in the same way.
///
/// Refuses what a client could not declare, what a virtual host or user is missing for, and patterns that are none; queues and exchanges that are there
/// already are not looked at. Bindings that lack an end are taken out, as RabbitMQ passes over them, with a line each in AdminReply::passed_over.
class Import {
public:
    Import(const Topology& topology, AdminId id, ChangeDefinitions request);
    ~Import();
    Import(const Import&) = delete;
    Import& operator=(const Import&) = delete;

    AdminId id() const { return id_; }
    bool looks() const { return check_ != nullptr; }
    /// Looks at so many commands more. False where all were seen, or reply() refuses one.
    bool look_on(std::size_t commands);
    AdminReply& reply() { return reply_; }
    /// What it takes of memory, when all were seen.
    std::uint64_t added_bytes() const { return added_bytes_; }

    /// Once look_on() is false and nothing was refused: what is to be done.
    ChangeDefinitions& request() { return request_; }
    /// The next command; null behind the last one.
    MetadataCommand* next() {
        return next_ < request_.commands.size() ? &request_.commands[next_++] : nullptr;
    }

private:
    class Check;

    const Topology& topology_;
    AdminId id_;
    ChangeDefinitions request_;
    AdminReply reply_;
    std::unique_ptr<Check> check_;
    std::size_t seen_ = 0;
    std::size_t kept_ = 0;
    std::size_t next_ = 0;
    std::uint64_t added_bytes_ = 0;
};

}  // namespace lvt::broker

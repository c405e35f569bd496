// Import: checks imported definitions against those of the broker, before anything is changed.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/topology.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace lvt::broker {

/// An import in progress. Its commands are first checked and then applied, a few per turn.
///
/// It rejects what a client could not declare, what lacks its virtual host or user, and invalid
/// patterns. Queues and exchanges that exist already are not validated. Bindings that lack a source
/// or a destination are skipped as in RabbitMQ, with one line each in AdminReply::passed_over.
class Import {
public:
    Import(const Topology& topology, AdminId id, ChangeDefinitions request);
    ~Import();
    Import(const Import&) = delete;
    Import& operator=(const Import&) = delete;

    AdminId id() const { return id_; }
    bool is_checking() const { return check_ != nullptr; }
    /// Checks up to `commands` more commands. Returns false when all are checked, or when one is
    /// rejected, in which case reply() has the error.
    bool check_more(std::size_t commands);
    AdminReply& reply() { return reply_; }
    /// Returns the memory that the definitions need. Requires that all are checked.
    std::uint64_t added_bytes() const { return added_.bytes(); }
    /// Returns the memory that is reserved for the commands that are not yet applied.
    MemoryShare& reserved() { return reserved_; }

    /// Returns the commands to apply. Requires that all have passed the check.
    ChangeDefinitions& request() { return request_; }
    /// Returns the next command, or null after the last one.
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
    AddedSize added_;
    MemoryShare reserved_;
};

}  // namespace lvt::broker

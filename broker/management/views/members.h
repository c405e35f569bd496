// The other members of the cluster, as ctl and the HTTP API ask them: each node makes the rows of what lives on it, and does what is to be done
// there; who is asked puts the answers together. The core's thread only.
#pragma once

#include "broker/auth/principal.h"
#include "broker/core/queue/queue.h"
#include "broker/management/views/exchange_parts.h"
#include "cluster/raft/types.h"
#include "protocol/http/message.h"

#include <boost/json/object.hpp>

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Frozen on the wire (cluster/transport/inquiry.h).
enum class InquiryKind : std::uint8_t {
    /// A MemberRequest; the code is the status, the text the body.
    http = 2,
    /// The question is empty, and the text is that of encode_link_statuses().
    links = 3,
};

/// What one of the others came to.
struct MemberSaid {
    struct Told {
        unsigned code = 0;
        std::string text;
    };
    cluster::NodeId id;
    std::string node;
    /// Nothing: it is down, or silent.
    std::optional<Told> told;
};

/// This node among them.
struct Members {
    using Done = std::function<void(std::vector<MemberSaid>)>;

    /// 0: there is no cluster.
    cluster::NodeId self;
    /// Asks all others, or `only` that one; `done` is called once, later, on the core's thread. Null where there is no cluster.
    std::function<void(
        InquiryKind kind, std::string question, std::optional<cluster::NodeId> only, Done done)>
        ask;
    /// Works like `ask`, but waits as long as the other node is alive. A long move needs that.
    decltype(ask) ask_and_wait = {};

    bool is_here(const QueueEntry& queue) const {
        return queue.home.value() == 0 || queue.server == self;
    }
};

/// A request of the HTTP API that a user has made at another member.
struct MemberRequest {
    /// "GET", "PUT", "POST", "DELETE".
    std::string verb;
    /// "/api/queues?columns=name".
    std::string target;
    std::string user;
    /// By its control socket: no user, but every right.
    bool owner = false;
    /// Of a connection that is closed; may be empty.
    std::string reason;
    boost::json::object body = {};
    /// See Principal::rights.
    std::shared_ptr<const Rights> rights = nullptr;

    bool operator==(const MemberRequest&) const = default;
};
[[nodiscard]] std::string encode(const MemberRequest& request);
/// Encodes a request that this node makes for itself, with the rights of the broker's owner.
[[nodiscard]] std::string owner_question(
    http::Verb verb, std::string target, boost::json::object body = {});
/// Its verb; a version that does not know one asks for nothing that changes.
[[nodiscard]] http::Verb verb_of(std::string_view name);
[[nodiscard]] std::string_view name_of(http::Verb verb);
/// Nothing where it makes no sense. What another version says besides is passed over.
[[nodiscard]] std::optional<MemberRequest> decode_member_request(std::string_view text);

/// Where queues are, for a listing: every node knows all of them, and what is in them is known at their homes.
class QueuePlaces {
public:
    enum class Place : std::uint8_t {
        here,
        elsewhere,  // its home makes its row
        down,       // nobody does
    };

    /// Those of others are elsewhere.
    explicit QueuePlaces(cluster::NodeId self) : self_(self) {}
    /// Those of members that said nothing are down.
    QueuePlaces(cluster::NodeId self, const std::vector<MemberSaid>& others);

    Place of(const QueueEntry& queue) const;
    /// The name of a home that is down.
    std::string node_of(const QueueEntry& queue) const;

private:
    cluster::NodeId self_;
    bool asked_ = false;
    struct Other {
        std::string node;
        bool told = false;
    };
    std::map<cluster::NodeId, Other> others_;
};

/// Arrays of rows, as JSON.
using MemberArrays = std::vector<std::string>;
/// Of those who have some; `others` lose them.
[[nodiscard]] MemberArrays arrays_of(std::vector<MemberSaid>& others);

/// Collects the members' rows of exchanges. See ExchangeParts::add() for `vhost`.
[[nodiscard]] std::shared_ptr<const ExchangeParts> exchange_parts_of(
    std::vector<MemberSaid> others, ByteView vhost);

/// Puts the rows of a JSON array behind others; nothing where it makes no sense.
void append_objects(std::vector<boost::json::object>& rows, std::string_view array);
/// Puts the rows of one JSON array behind those of another, both as text.
void append_rows(std::string& array, std::string_view more);

}  // namespace lvt::broker

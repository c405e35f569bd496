// Api: what the controllers of the HTTP API work with. They run on the core's thread, in small steps between its turns; what they answer
// becomes text on the HTTP server's.
#pragma once

#include "broker/auth/authenticator.h"
#include "broker/auth/password_rule.h"
#include "broker/auth/public_password.h"
#include "broker/core/core.h"
#include "broker/http/memory_budget.h"
#include "broker/management/api/shared_parts.h"
#include "broker/management/api/turn_queue.h"
#include "broker/management/views/listing.h"
#include "broker/management/views/members.h"
#include "broker/management/views/pid_names.h"
#include "broker/management/views/recent_log.h"
#include "broker/session/amqp_caller.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace lvt::broker {

struct MemberFacts;

struct ListeningAt {
    /// "amqp", "amqp/ssl", "http", "https", "http/prometheus".
    std::string protocol;
    std::string address;
    std::uint16_t port = 0;
};

struct CertificateInUse {
    std::string file;
    /// Wall time, since 1970.
    Milliseconds not_after{0};
};

/// What the process and its machine are like just now.
struct NodeFacts {
    std::vector<ListeningAt> listeners;
    std::vector<CertificateInUse> certificates;
    std::int64_t pid = 0;
    std::uint64_t uptime_ms = 0;
    std::uint64_t memory_bytes = 0;
    std::uint64_t memory_limit_bytes = 0;
    std::uint64_t disk_free_bytes = 0;
    std::uint64_t disk_free_limit_bytes = 0;
    std::uint64_t files_open = 0;
    std::uint64_t files_max = 0;
    unsigned processors = 1;
    bool memory_alarm = false;
    bool disk_alarm = false;
    bool accepts_clients = true;
    /// Nobody is let in until `leveret ctl revive`, though all else goes on.
    bool under_maintenance = false;
    /// `leveret ctl suspend_listeners` has closed the AMQP listeners.
    bool listeners_suspended = false;
    /// Says why clients that connect would not be served. It is empty if they would be.
    std::string cannot_serve = {};
    /// One sentence for each damaged queue or file, and for a disk that hangs.
    std::vector<std::string> storage_problems = {};
    /// One sentence for each login backend that is disabled, or whose last request has failed.
    std::vector<std::string> login_problems = {};
};

struct ApiOptions {
    std::string node_name;
    std::string cluster_name;
    std::string product;
    std::string version;
    std::string data_dir;
    std::vector<std::string> config_files;
    std::uint64_t max_message_size = UINT64_MAX;
    /// What new passwords must be like.
    PasswordRule passwords;
    /// Nobody logs in with a password: only the owner is let in.
    bool no_passwords = false;
    /// The settings let the internal user guest log in from other machines.
    bool admits_remote_guest = false;
    /// An import keeps the user guest. See Config::keeps_default_user.
    bool keeps_default_user = false;
    /// It is the reply to GET /api/auth if the web page logs in with OAuth 2, and else empty.
    std::string oauth_login;
    /// The web page may connect to these sources besides its broker. Each follows a space.
    std::string oauth_sources;
    /// Policies of operators are not changed by HTTP.
    bool operator_policies_fixed = false;
    /// In front of /api; "" or "/rabbit".
    std::string path_prefix;
    /// Origins whose pages may call; "*" stands for all.
    std::vector<std::string> cors_origins;
    unsigned cors_max_age_s = 1800;
    /// Replicas are not added or removed by HTTP.
    bool replicas_fixed = false;
    /// Every response carries these headers, in place of others with their names.
    std::map<std::string, std::string> headers;
    std::map<std::string, std::string> cluster_tags;
    std::map<std::string, std::string> node_tags;
    /// It is the output of `leveret config`, in which secrets are masked.
    std::string effective_config;
    std::uint32_t target_cluster_size = 1;
    std::optional<std::uint64_t> connections_max;
    /// These limit one request that gets messages from a queue.
    CountLimit get_messages_max;
    CountLimit get_bytes_max;
};

/// Logins since they were last forgotten.
struct AuthAttempts {
    std::uint64_t succeeded = 0;
    std::uint64_t failed = 0;
};

/// All of it must outlive the API and what it has begun. The functions are called on the core's thread.
struct Api {
    ApiOptions options;
    const Core& core;
    const Clock& clock;
    RecentLog& log;
    Random& random;
    PidNames pids;
    AmqpCaller& caller;
    Authenticator& authenticator;
    /// Runs it on the core's thread, between two turns. Any thread.
    PostSlice post;
    std::function<void(AdminRequest, std::function<void(AdminReply)>)> administer;
    std::function<NodeFacts()> node_facts;
    /// All members of the cluster (node_facts.h); a node without one is alone.
    std::function<std::vector<MemberFacts>()> member_facts;
    Members members;

    /// Lists the queues that would be unavailable without this node, given the cluster's members.
    std::function<void(std::vector<MemberFacts>, std::function<void(boost::json::array)>)>
        critical_queues;
    /// The routes of a service find its objects here.
    const SharedParts& parts;
    /// It makes the positions of messages differ from those before a restart.
    std::uint64_t position_salt = random.next();
    /// Over HTTP.
    std::shared_ptr<AuthAttempts> attempts = std::make_shared<AuthAttempts>();
    /// What the core had counted of AMQP when it was last to be forgotten.
    std::shared_ptr<AuthAttempts> forgotten_amqp_attempts = std::make_shared<AuthAttempts>();
    std::shared_ptr<PublicPasswordCheck> public_password = std::make_shared<PublicPasswordCheck>();
    /// Of lists whose rows must be looked at together.
    std::shared_ptr<TurnQueue> whole_lists = std::make_shared<TurnQueue>();
};

}  // namespace lvt::broker

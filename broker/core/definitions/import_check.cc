#include "broker/core/definitions/import_check.h"

#include "broker/core/definitions/link_records.h"
#include "broker/core/definitions/long_names.h"
#include "broker/core/topology/argument_check.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/vhost_parameter.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

namespace lvt::broker {

namespace {

using Refusal = std::optional<AdminReply>;  // An empty value means that the check passed.

Refusal refused(AdminOutcome outcome, Bytes text) {
    return AdminReply{outcome, std::move(text), 0};
}

template <class T>
Refusal refused_where(const amqp::AmqpResult<T>& result) {
    if (result.has_value()) return {};
    return refused(AdminOutcome::invalid, result.error().text);
}

/// Returns true if the queue's type is supported. Queues of other types become classic queues,
/// whatever their arguments are.
bool has_known_type(const PutQueue& queue) {
    const auto type = queue.arguments.find("x-queue-type");
    return !type || !type->string() ||
           type->string() == queue_type_name(declared_type(queue.arguments));
}

}  // namespace

/// Checks the commands in order. Later commands may refer to what earlier ones create.
class Import::Check {
public:
    explicit Check(const Topology& topology) : topology_(topology) {
        static_cast<void>(blank_.apply(PutVhost{}));
    }

    std::vector<Bytes> take_passed_over() { return std::exchange(passed_over_, {}); }
    /// Returns true if the command that was checked last is to be skipped.
    bool take_left_out() { return std::exchange(left_out_, false); }

    Refusal operator()(const PutVhost& c) {
        vhosts_.insert(c.name);
        return {};
    }
    Refusal operator()(const PutUser& c) {
        users_.insert(c.name);
        return {};
    }
    Refusal operator()(const DescribeVhost& c) const { return vhost_missing(c.name); }
    Refusal operator()(const PutLimits& c) const {
        if (Refusal missing = c.of_user ? user_missing(c.name) : vhost_missing(c.name))
            return missing;
        return invalid_if(fault_in_limits(c));
    }
    Refusal operator()(const PutPolicy& c) const {
        if (Refusal missing = vhost_missing(c.vhost)) return missing;
        if (Refusal wrong = invalid_if(fault_in_new_policy(c))) return wrong;
        return invalid_if(fault_in_policy(c));
    }
    Refusal operator()(const PutPermissions& c) const {
        if (Refusal missing = ends_missing(c)) return missing;
        for (const Bytes* pattern : {&c.configure, &c.write, &c.read}) {
            if (const auto parsed = PermissionPattern::parse_new(*pattern); parsed.has_error())
                return refused(AdminOutcome::invalid, parsed.error().message);
        }
        return {};
    }
    Refusal operator()(const PutTopicPermissions& c) const {
        if (Refusal missing = ends_missing(c)) return missing;
        const auto made = make_topic_permissions(c, &PermissionPattern::parse_new);
        return made.has_error() ? invalid_if(made.error().message) : Refusal();
    }
    Refusal operator()(const PutExchange& c) {
        if (Refusal missing = vhost_missing(c.vhost)) return missing;
        if (has_exchange(c.vhost, c.name)) {
            note_difference(c);
            return {};
        }
        if (!exchanges_.emplace(c.vhost, c.name).second) return {};
        if (!routing_type(c.type, c.arguments))
            return invalid_if(fmt::format("unknown type '{}' of exchange '{}'", c.type, c.name));
        amqp::ExchangeDeclare declare;
        declare.type = c.type;
        declare.arguments = c.arguments;
        if (Refusal wrong = refused_where(check_exchange_arguments(declare))) return wrong;
        return refused_where(
            exchange_argument(c.arguments, "alternate-exchange", "exchange", c.name, c.vhost));
    }
    Refusal operator()(const PutQueue& c) {
        if (Refusal missing = vhost_missing(c.vhost)) return missing;
        // A queue that exists already is skipped.
        left_out_ = has_queue(c.vhost, c.name);
        if (left_out_) note_difference(c);
        if (left_out_ || !queues_.emplace(c.vhost, c.name).second) return {};
        if (!has_known_type(c)) return {};
        if (Refusal wrong = refused_where(
                exchange_argument(c.arguments, "x-dead-letter-exchange", "queue", c.name, c.vhost)))
            return wrong;
        amqp::QueueDeclare declare;
        declare.durable = c.durable;
        declare.auto_delete = c.auto_delete;
        declare.arguments = c.arguments;
        return refused_where(check_queue_arguments(declare, c.name, c.vhost));
    }
    Refusal operator()(const PutBinding& c) {
        if (Refusal missing = vhost_missing(c.vhost)) return missing;
        const bool from = c.source == kEventExchange || exchanges_.contains({c.vhost, c.source}) ||
                          has_exchange(c.vhost, c.source);
        const bool to = c.to_queue ? queues_.contains({c.vhost, c.destination}) ||
                                         has_queue(c.vhost, c.destination)
                                   : exchanges_.contains({c.vhost, c.destination}) ||
                                         has_exchange(c.vhost, c.destination);
        if (from && to) return {};
        left_out_ = true;
        const char* const kind = c.to_queue ? "queue" : "exchange";
        passed_over_.push_back(
            fmt::format(
                "the binding of {} '{}' to exchange '{}' in vhost '{}': there is no {} '{}'",
                kind,
                c.destination,
                c.source,
                c.vhost,
                from ? kind : "exchange",
                from ? c.destination : c.source));
        return {};
    }
    /// Skips the parameters of a missing virtual host, which a later one would inherit.
    Refusal operator()(const PutGlobalParameter& c) {
        left_out_ = skipped_starts_.contains(c.name);
        const auto parameter = vhost_parameter(c.name);
        if (!parameter || !vhost_missing(parameter->vhost)) return {};
        left_out_ = true;
        skipped_starts_.insert(start_command(*parameter).name);
        passed_over_.push_back(
            fmt::format(
                "parameter '{}' of {}: there is no vhost '{}'",
                parameter->name,
                parameter->component,
                parameter->vhost));
        return {};
    }
    template <class Other>
    Refusal operator()(const Other&) const {
        return {};
    }

private:
    /// Reports an existing exchange that differs from its definition, because it stays unchanged.
    void note_difference(const PutExchange& c) {
        const VirtualHost* const vhost = topology_.find_vhost(c.vhost);
        if (!vhost) return;
        amqp::ExchangeDeclare declare;
        declare.type = c.type;
        declare.durable = c.durable;
        declare.auto_delete = c.auto_delete;
        declare.internal = c.internal;
        declare.arguments = c.arguments;
        const auto same = check_equivalent(*vhost->find_exchange(c.name), declare, c.vhost);
        if (same.has_error())
            passed_over_.push_back("a change to an existing exchange: " + same.error().text);
    }
    /// Reports an existing queue that differs from its definition, because it stays unchanged.
    void note_difference(const PutQueue& c) {
        amqp::QueueDeclare declare;
        declare.durable = c.durable;
        declare.auto_delete = c.auto_delete;
        declare.arguments = c.arguments;
        const QueueEntry& queue = *topology_.find_vhost(c.vhost)->find_queue(c.name);
        if (c.wants_default_type)
            declare.arguments.add_string("x-queue-type", queue_type_name(queue.settings.type));
        if (declared_type(declare.arguments) == QueueType::stream &&
            declared_type(queue.arguments) == QueueType::stream && !queue.is_stream) {
            passed_over_.push_back(
                fmt::format(
                    "stream '{}' in vhost '{}': an earlier version made a classic queue of it, "
                    "which "
                    "stays. Delete that queue and import again to get a stream",
                    c.name,
                    c.vhost));
            return;
        }
        const auto same = check_equivalent(queue, declare, c.vhost);
        if (same.has_error())
            passed_over_.push_back("a change to an existing queue: " + same.error().text);
    }
    Refusal vhost_missing(const Bytes& name) const {
        if (vhosts_.contains(name) || topology_.find_vhost(name)) return {};
        return refused(AdminOutcome::no_such_vhost, name);
    }
    Refusal user_missing(const Bytes& name) const {
        if (users_.contains(name) || topology_.find_user(name)) return {};
        return refused(AdminOutcome::no_such_user, name);
    }
    template <class Command>
    Refusal ends_missing(const Command& c) const {
        if (Refusal missing = user_missing(c.user)) return missing;
        return vhost_missing(c.vhost);
    }
    static Refusal invalid_if(Bytes fault) {
        return fault.empty() ? Refusal() : refused(AdminOutcome::invalid, std::move(fault));
    }
    /// Ignores the exchanges that the import creates.
    bool has_exchange(const Bytes& vhost, const Bytes& name) const {
        const VirtualHost* const there = topology_.find_vhost(vhost);
        return (there ? there : blank_.find_vhost(""))->find_exchange(name) != nullptr;
    }
    bool has_queue(const Bytes& vhost, const Bytes& name) const {
        const VirtualHost* const there = topology_.find_vhost(vhost);
        return there && there->find_queue(name);
    }

    const Topology& topology_;
    /// This topology has one virtual host, with the exchanges that every new one starts with.
    Topology blank_;
    std::set<Bytes> vhosts_;
    std::set<Bytes> users_;
    std::set<std::pair<Bytes, Bytes>> exchanges_;  // The pairs are virtual host and name.
    std::set<std::pair<Bytes, Bytes>> queues_;
    /// These are the names of the records that would start the links of skipped parameters.
    std::set<Bytes> skipped_starts_;
    std::vector<Bytes> passed_over_;
    bool left_out_ = false;
};

Import::Import(const Topology& topology, AdminId id, ChangeDefinitions request)
    : topology_(topology),
      id_(id),
      request_(std::move(request)),
      check_(std::make_unique<Check>(topology)),
      added_(topology) {}
Import::~Import() = default;

bool Import::check_more(std::size_t commands) {
    std::vector<MetadataCommand>& all = request_.commands;
    for (; seen_ < all.size() && commands > 0; ++seen_, --commands) {
        Bytes long_name = request_.is_configured ? "" : new_long_name_in(topology_, all[seen_]);
        if (Refusal refusal = long_name.empty()
                                  ? std::visit(*check_, all[seen_])
                                  : refused(AdminOutcome::invalid, std::move(long_name))) {
            reply_ = std::move(*refusal);
            return false;
        }
        if (check_->take_left_out()) continue;
        added_.add(all[seen_]);
        if (kept_ != seen_) all[kept_] = std::move(all[seen_]);
        ++kept_;
    }
    if (seen_ < all.size()) return true;
    all.resize(kept_);
    std::ranges::move(check_->take_passed_over(), std::back_inserter(reply_.passed_over));
    check_.reset();
    return false;
}

}  // namespace lvt::broker

#include "broker/logins/record_decider.h"

#include "broker/core/context/permission_check.h"

namespace lvt::broker {

namespace {

class RecordDecider final : public AccessDecider {
public:
    RecordDecider(const Topology& topology, Bytes user)
        : topology_(topology), record_{std::move(user)} {}

    std::optional<AccessAnswer> known(const AccessQuestion& question) const override {
        const Rights& rights = topology_.rights_of(record_);
        const VirtualHost* const vhost = topology_.find_vhost(question.vhost);
        if (!vhost || !rights.opens(question.vhost)) return AccessAnswer{false};
        if (question.kind == AccessQuestion::Kind::vhost) return AccessAnswer{true};
        if (question.kind != AccessQuestion::Kind::topic)
            return AccessAnswer{
                has_right(topology_, record_, *vhost, question.right, question.name)};
        return AccessAnswer{has_topic_right(
            rights,
            question.vhost,
            question.right,
            question.name,
            question.routing_key,
            question.client_id)};
    }

private:
    const Topology& topology_;
    const Principal record_;
};

}  // namespace

std::vector<Bytes> recorded_tags(const Topology& topology, const Principal& principal) {
    return topology.rights_of(principal).tags;
}

std::shared_ptr<AccessDecider> make_record_decider(const Topology& topology, Bytes user) {
    return std::make_shared<RecordDecider>(topology, std::move(user));
}

}  // namespace lvt::broker

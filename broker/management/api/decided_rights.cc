#include "broker/management/api/decided_rights.h"

#include "broker/core/topology/topology.h"
#include "protocol/base/text.h"

namespace lvt::broker {

namespace {

struct OpenQuestions {
    Rights rights;
    std::size_t count = 0;
    std::function<void()> proceed;
};

/// Adds the HTTP client's address to the questions about virtual hosts. The session that carries out
/// a request does not know it.
class AddressedDecider final : public AccessDecider {
public:
    AddressedDecider(std::shared_ptr<AccessDecider> decider, Bytes ip)
        : decider_(std::move(decider)), ip_(std::move(ip)) {}

    std::optional<AccessAnswer> known(const AccessQuestion& question) const override {
        return decider_->known(addressed(question));
    }
    void ask(const AccessQuestion& question, const AccessDone& done) override {
        decider_->ask(addressed(question), done);
    }

private:
    AccessQuestion addressed(AccessQuestion question) const {
        if (question.kind == AccessQuestion::Kind::vhost) question.ip = ip_;
        return question;
    }

    const std::shared_ptr<AccessDecider> decider_;
    const Bytes ip_;
};

void add_grant(Grants& grants, const AccessQuestion& question) {
    // A virtual host is granted as the empty name, which no queue has.
    std::vector<Grant>& list = question.right == Right::configure ? grants.configure
                               : question.right == Right::write   ? grants.write
                                                                  : grants.read;
    list.push_back({percent_encoded(question.vhost), percent_encoded(question.name), std::nullopt});
}

}  // namespace

void ask_decider(
    const CallPtr& call, const std::vector<AccessQuestion>& questions,
    std::function<void()> proceed) {
    if (!call->visitor.decider) return proceed();
    const auto open = std::make_shared<OpenQuestions>(
        OpenQuestions{*call->visitor.rights, questions.size() + 1, std::move(proceed)});
    open->rights.is_partial = true;
    if (!open->rights.grants) open->rights.grants.emplace();
    const auto count_answer = [call, open] {
        if (--open->count > 0) return;
        call->visitor.rights = std::make_shared<const Rights>(std::move(open->rights));
        open->proceed();
    };
    for (const AccessQuestion& question : questions) {
        call->visitor.decider->ask(
            question, [open, question, count_answer](const AccessAnswer& answer) {
                if (answer.allowed) add_grant(*open->rights.grants, question);
                count_answer();
            });
    }
    count_answer();
}

void ask_for_vhosts(const CallPtr& call, std::function<void()> proceed) {
    if (!call->visitor.decider || !call->visitor.manager) return proceed();
    // The URIs in a link's parameter may name any virtual host.
    const bool needs_all =
        call->vhost.empty() || call->request.target.find("/parameters/") != Bytes::npos;
    Bytes ip = call->request.peer.substr(0, call->request.peer.rfind(':'));
    std::erase_if(ip, [](char one) { return one == '[' || one == ']'; });
    call->visitor.decider =
        std::make_shared<AddressedDecider>(call->visitor.decider, std::move(ip));
    std::vector<AccessQuestion> questions;
    for (const auto& [name, vhost] : call->api.core.topology().vhosts()) {
        if (needs_all || name == call->vhost) questions.push_back({.vhost = name});
    }
    ask_decider(call, questions, std::move(proceed));
}

}  // namespace lvt::broker

#include "broker/management/api/decided_rights.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/topology/topology.h"
#include "protocol/base/text.h"

namespace lvt::broker {

namespace {

struct OpenQuestions {
    Rights rights;
    std::size_t count = 0;
    std::function<void()> proceed;
    /// It is set if the backend has failed to answer a question.
    Bytes error = {};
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
        if (!open->error.empty()) return call->fail(503, "service_unavailable", open->error);
        call->visitor.rights = std::make_shared<const Rights>(std::move(open->rights));
        open->proceed();
    };
    for (const AccessQuestion& question : questions) {
        call->visitor.decider->ask(
            question, [open, question, count_answer](const AccessAnswer& answer) {
                if (answer.allowed) add_grant(*open->rights.grants, question);
                if (is_backend_outage(answer.error)) open->error = answer.error;
                count_answer();
            });
    }
    count_answer();
}

void ask_for_vhosts(
    const CallPtr& call, const std::vector<Bytes>& vhosts, std::function<void()> proceed) {
    std::vector<AccessQuestion> questions;
    for (const Bytes& name : vhosts)
        if (call->api.core.topology().find_vhost(name)) questions.push_back({.vhost = name});
    ask_decider(call, questions, std::move(proceed));
}

void ask_for_own_vhost(const CallPtr& call, std::function<void()> proceed) {
    if (!call->visitor.decider || !call->visitor.manager) return proceed();
    Bytes ip = call->request.peer.substr(0, call->request.peer.rfind(':'));
    std::erase_if(ip, [](char one) { return one == '[' || one == ']'; });
    call->visitor.decider =
        std::make_shared<AddressedDecider>(call->visitor.decider, std::move(ip));
    ask_for_vhosts(call, {call->vhost}, std::move(proceed));
}

void ask_for_all_vhosts(const CallPtr& call, bool is_exempt, Controller run) {
    if (!call->visitor.decider || is_exempt || !call->vhost.empty()) return run(call);
    ask_for_vhosts(call, call->api.core.list_vhosts(), [call, run] { run(call); });
}

}  // namespace lvt::broker

#include "broker/testkit/faults/sqs_faults.h"

#include "broker/management/json/json_values.h"
#include "broker/sqs/endpoint.h"

#include <utility>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

sqs::ApiError sqs_error_of(const Fault& fault) {
    if (fault.action == FaultAction::throttle)
        return {sqs::ErrorCode::request_throttled, "A fault rule has throttled the request."};
    return {
        fault.is_unavailable ? sqs::ErrorCode::service_unavailable
                             : sqs::ErrorCode::internal_failure,
        "A fault rule has failed the request."};
}

Bytes queue_of_action(const sqs::Action& action) {
    const auto read = [](const auto& one) {
        if constexpr (requires { one.queue; })
            return one.queue;
        else
            return Bytes();
    };
    return std::visit(read, action);
}

}  // namespace

SqsFaults::SqsFaults(sqs::Endpoint& endpoint, Recorder& recorder, SharedState& kit)
    : endpoint_(endpoint), recorder_(recorder), kit_(kit) {
    recorder.set_on_delete([this](ByteView handle) {
        const std::optional<Subject> subject = kit_.open_deletes.take(handle);
        return subject && fire(*subject, FaultStage::sqs_delete);
    });
}

std::optional<Fault> SqsFaults::fire(const Subject& subject, FaultStage stage) {
    std::optional<Fault> fault = kit_.rules.fire(
        {.on = subject.trigger, .node = subject.node, .queues = {subject.queue}, .stage = stage});
    if (!fault) return fault;
    json::object& fields = recorder_.add("fault", nullptr);
    fields["node"] = subject.node;
    fields["protocol"] = "sqs";
    fields["vhost"] = broker::json_text(subject.vhost);
    fields["fault"] = fault->id;
    fields["action"] = action_name(fault->action);
    fields["on"] = subject.trigger;
    if (!subject.queue.empty()) fields["queue"] = broker::json_text(subject.queue);
    recorder_.flush();
    return fault;
}

template <class Batch>
void SqsFaults::fail_entries(const Subject& subject, Batch& batch) {
    if (!batch.is_batch) return;
    for (auto& entry : std::exchange(batch.entries, {})) {
        if (const std::optional<Fault> fault = fire(subject, FaultStage::sqs_entry))
            batch.failed.push_back({entry.id, sqs_error_of(*fault)});
        else
            batch.entries.push_back(std::move(entry));
    }
}

sqs::Done SqsFaults::losing_replies(const Subject& subject, const sqs::TappedRequest& request) {
    const bool receives = std::holds_alternative<sqs::ReceiveMessage>(request.action);
    return [this, subject, receives, done = request.done, cut = request.cut](
               const sqs::MakeAnswer& make) {
        sqs::Answer answer = make();
        // A client loses nothing with an error or an empty poll.
        const bool matters = answer.has_value() && (!receives || answer->has_fields());
        if (matters && fire(subject, FaultStage::sqs_reply)) cut();
        sqs::answer(done, std::move(answer));
    };
}

sqs::Done SqsFaults::announcing(
    const Subject& subject, const sqs::DeleteMessages& deletes, sqs::Done done) {
    for (const sqs::SettleEntry& entry : deletes.entries)
        kit_.open_deletes.add(entry.receipt_handle, subject);
    return [this, entries = deletes.entries, done = std::move(done)](const sqs::MakeAnswer& make) {
        for (const sqs::SettleEntry& entry : entries) kit_.open_deletes.take(entry.receipt_handle);
        done(make);
    };
}

void SqsFaults::perform(sqs::TappedRequest request) {
    const Subject subject{
        "sqs." + request.name, request.vhost, queue_of_action(request.action), recorder_.node()};
    if (const std::optional<Fault> fault = fire(subject, FaultStage::sqs_request))
        return sqs::answer(request.done, sqs_error_of(*fault));
    const auto visit = [&](auto& one) {
        if constexpr (requires { one.failed; }) this->fail_entries(subject, one);
    };
    std::visit(visit, request.action);
    sqs::Done done = losing_replies(subject, request);
    if (const auto* const deletes = std::get_if<sqs::DeleteMessages>(&request.action))
        done = announcing(subject, *deletes, std::move(done));
    endpoint_.perform(request.caller, std::move(request.action), done);
}

}  // namespace lvt::testkit

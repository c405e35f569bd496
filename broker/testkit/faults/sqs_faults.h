// SqsFaults applies the fault rules to the requests of one node's SQS clients.
#pragma once

#include "broker/sqs/request_tap.h"
#include "broker/testkit/faults/fault_rules.h"
#include "broker/testkit/recorder.h"

#include <optional>

namespace lvt::sqs {
class Endpoint;
}  // namespace lvt::sqs

namespace lvt::testkit {

/// Only the core's thread may use it.
class SqsFaults final : public sqs::RequestTap {
public:
    /// All must outlive it.
    SqsFaults(sqs::Endpoint& endpoint, Recorder& recorder, SharedState& kit);

    void perform(sqs::TappedRequest request) override;

private:
    using Subject = SqsSubject;

    std::optional<Fault> fire(const Subject& subject, FaultStage stage);
    /// Moves the entries of a batch for which a rule fires to its failed ones.
    template <class Batch>
    void fail_entries(const Subject& subject, Batch& batch);
    /// Returns a `done` that may cut the connection in place of the reply.
    sqs::Done losing_replies(const Subject& subject, const sqs::TappedRequest& request);
    /// Shows the deletes to the queue's leader until the returned `done` is called.
    sqs::Done announcing(
        const Subject& subject, const sqs::DeleteMessages& deletes, sqs::Done done);

    sqs::Endpoint& endpoint_;
    Recorder& recorder_;
    SharedState& kit_;
};

}  // namespace lvt::testkit

// SqsServer serves Amazon SQS's API. It reads requests and writes responses on a thread of its own,
// and runs the endpoint on the core's thread.
#pragma once

#include "broker/service/http_service.h"
#include "broker/sqs/handler.h"
#include "broker/sqs/random_stock.h"

namespace lvt::broker {

/// It adds itself to NodeContext::parts, for the test kit.
class SqsServer final : public HttpService {
public:
    explicit SqsServer(NodeContext& node);

    void attach() override;
    void start() override;

    /// Must be called before attach().
    void set_observer(sqs::LeaseObserver& observer) { observer_ = &observer; }
    /// These two require attach(). Only the core's thread may use the endpoint.
    sqs::Endpoint& endpoint() { return *endpoint_; }
    sqs::Handler& handler() { return *handler_; }
    /// Sets the timer for the endpoint's next deadline, on the core's thread.
    void arm();

private:
    void make_handler();

    NodeContext& node_;
    sqs::LeaseObserver* observer_ = nullptr;
    sqs::RandomStock random_;  // Only the core's thread uses it.
    /// The node keeps these two, because requests that wait in the core's loop refer to them.
    sqs::Endpoint* endpoint_ = nullptr;
    sqs::Handler* handler_ = nullptr;
    LoopTimer timer_;
};

}  // namespace lvt::broker

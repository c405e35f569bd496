// SqsServer serves Amazon SQS's API. It reads requests and writes responses on a thread of its own,
// and runs the endpoint on the core's thread.
#pragma once

#include "broker/app/services/http_service.h"
#include "broker/sqs/handler.h"
#include "broker/sqs/random_stock.h"

#include <unordered_map>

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
    void on_client(int fd, const std::string& peer) override;
    /// Runs on the server's thread. Any thread may call the result to check whether the client has
    /// disconnected.
    std::function<bool()> watch(const std::string& peer) const;
    /// Works like watch(), but the result ends the connection.
    std::function<void()> make_cut(const std::string& peer) const;

    NodeContext& node_;
    sqs::LeaseObserver* observer_ = nullptr;
    sqs::RandomStock random_;  // Only the core's thread uses it.
    /// The node keeps these two, because requests that wait in the core's loop refer to them.
    sqs::Endpoint* endpoint_ = nullptr;
    sqs::Handler* handler_ = nullptr;
    LoopTimer timer_;
    /// Maps the clients' names to their descriptors. A descriptor may have been reused since.
    std::unordered_map<std::string, int> sockets_;
    std::unordered_map<int, std::string> peers_;
};

}  // namespace lvt::broker

// Handler: between the HTTP server, whose thread reads requests and writes answers, and the endpoint on the core's.
#pragma once

#include "broker/http/message.h"
#include "broker/sqs/auth/access.h"
#include "broker/sqs/endpoint.h"
#include "broker/sqs/random_stock.h"

#include <functional>

namespace lvt::sqs {

struct HandlerParts {
    Endpoint& endpoint;
    const broker::Core& core;
    const Clock& clock;
    AccessRules access;
    /// Runs it on the core's thread, between two turns. Any thread.
    std::function<void(std::function<void()>)> post;
    /// The core's thread: no client is served after `ctl stop_app`, or before a node has its cluster.
    std::function<bool()> accepts_clients;
    /// The server's thread: tells, on any, whether the client of that name has hung up.
    std::function<std::function<bool()>(const std::string& peer)> watch;
    /// Reports the size of each request to the watcher of memory and disk, on the core's thread.
    std::function<void(std::size_t bytes)> on_request;
};

/// The server's thread.
class Handler final : public http::Handler {
public:
    /// All must outlive it and what waits on the core's thread.
    explicit Handler(HandlerParts parts) : parts_(std::move(parts)) {}

    void admit(http::Request head, std::function<void()> proceed, http::Respond refuse) override;
    http::Response refuse_body(const http::Request& head, http::Response refusal) override;
    void handle(http::Request request, http::Respond respond) override;

private:
    void tell_health(http::Respond respond);

    const HandlerParts parts_;
    RandomStock random_;
};

}  // namespace lvt::sqs

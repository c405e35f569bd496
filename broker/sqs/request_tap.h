// RequestTap lets the test kit stand between SQS clients and the endpoint. A broker without the kit
// has none.
#pragma once

#include "broker/sqs/caller.h"

#include <functional>

namespace lvt::sqs {

/// This is a request that is authenticated and valid.
struct TappedRequest {
    /// This is the action's name, such as "SendMessageBatch".
    Bytes name;
    Bytes vhost;
    Caller caller;
    Action action;
    Done done;
    /// Ends the client's connection, so that it gets no response. `done` must still be called.
    std::function<void()> cut;
};

class RequestTap {
public:
    /// Takes the place of Endpoint::perform().
    virtual void perform(TappedRequest request) = 0;

protected:
    ~RequestTap() = default;
};

}  // namespace lvt::sqs

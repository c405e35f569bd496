// Caller describes the client of a request, and Done passes the response back to it.
#pragma once

#include "broker/sqs/wire/request.h"

#include <functional>
#include <utility>

namespace lvt::sqs {

struct Caller {
    Bytes user;
    /// The URLs of queues begin with it, for example "http://127.0.0.1:9324".
    Bytes base_url;
    Bytes region = "us-east-1";
    /// Returns whether the client has hung up. Any thread may call it. It may be null.
    std::function<bool()> is_gone;
};

/// Makes the answer on any thread, so that the core's thread does not write long answers.
using MakeAnswer = std::function<Answer()>;
using Done = std::function<void(MakeAnswer)>;

/// Passes on an answer that is short.
inline void answer(const Done& done, Answer answer) {
    done([answer = std::move(answer)] { return answer; });
}

}  // namespace lvt::sqs

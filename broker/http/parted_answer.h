// PartedAnswer produces a response in parts, each one after the client has received the previous
// one. A client that does not read costs the memory of one part.
#pragma once

#include "protocol/http/message.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

namespace lvt::http {

/// It must be created by make_shared, and is used on the thread that produces the parts.
class PartedAnswer : public std::enable_shared_from_this<PartedAnswer> {
public:
    /// A part of this size is worth the round trip to the server's thread.
    static constexpr std::size_t kPartBytes = 64 * 1024;

    /// Runs a function on the producing thread.
    using Post = std::function<void(std::function<void()>)>;

    PartedAnswer(Respond respond, Post post, std::string content_type)
        : respond_(std::move(respond)),
          post_(std::move(post)),
          content_type_(std::move(content_type)) {}
    virtual ~PartedAnswer() = default;
    PartedAnswer(const PartedAnswer&) = delete;
    PartedAnswer& operator=(const PartedAnswer&) = delete;

protected:
    /// Must lead to one more call of give() or end(), now or later.
    virtual void write_next_part() = 0;

    /// Returns whether the response has begun with status 200.
    bool begun() const { return begun_; }
    /// Sends another response. Requires that this one has not begun.
    void refuse(MakeResponse make) { respond_(std::move(make)); }
    /// Sends a part, which must not be empty. write_next_part() is called when it has been sent.
    void give(std::string part);
    /// Sends the last part.
    void end(std::string part);
    /// Yields to the thread's other work, and then calls write_next_part().
    void resume_later() {
        post_([self = shared_from_this()] { self->write_next_part(); });
    }

private:
    void ask(SendPart give);

    const Respond respond_;
    const Post post_;
    const std::string content_type_;
    bool begun_ = false;
    bool ended_ = false;
    /// It is set while the connection waits for a part.
    SendPart give_;
};

}  // namespace lvt::http

// Request and Response: what a client asks over HTTP and what it is told.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::http {

class ClientSocket;
class MemoryShare;

enum class Verb : unsigned char { get, head, put, post, del, options, other };

using Headers = std::vector<std::pair<std::string, std::string>>;

struct Request {
    Verb verb = Verb::get;
    /// Path and query as they came, still encoded.
    std::string target;
    Headers headers;
    std::string body;
    /// "127.0.0.1:53211".
    std::string peer;
    /// It comes from this machine, and no proxy has forwarded it.
    bool loopback = false;
    /// It came in by a way that is open to the broker's own user alone: nobody has to log in.
    bool trusted = false;
    /// It came over TLS.
    bool tls = false;
    /// What the request takes of memory, its body counted; null: nobody counts. Whoever makes it take more adds that.
    std::shared_ptr<MemoryShare> memory;
    /// It is null unless a Server has read the request.
    std::shared_ptr<const ClientSocket> client;

    /// Empty where there is none.
    std::string_view header(std::string_view name) const;
};

/// Gives what comes next of an answer, on any thread; an empty part is its end.
using SendPart = std::function<void(std::string)>;

struct Response {
    unsigned status = 200;
    /// Beside content-type and content-length.
    Headers headers = {};
    std::string content_type = {};
    std::string body = {};
    /// For a long answer: asked, on the server's thread, for what follows `body` each time that the client has taken what there was.
    std::function<void(SendPart)> more = nullptr;
};

/// {"error": ..., "reason": ...}, as RabbitMQ says it. Both are known to need no escapes.
[[nodiscard]] Response json_refusal(
    unsigned status, std::string_view error, std::string_view reason);

/// Made on the server's thread: what is long to write is written there.
using MakeResponse = std::function<Response()>;
/// Any thread, once.
using Respond = std::function<void(MakeResponse)>;

/// Who answers. On the server's thread.
class Handler {
public:
    virtual ~Handler() = default;
    /// Asked before a long body is read: `head` is the request without it. One of the two is called, on any thread, once. Unless told
    /// otherwise nobody may send one.
    virtual void admit(Request head, std::function<void()> proceed, Respond refuse);
    /// May reword the refusal of a body that is too long (413) or finds no memory (503).
    virtual Response refuse_body(const Request& /*head*/, Response refusal) { return refusal; }
    virtual void handle(Request request, Respond respond) = 0;
};

}  // namespace lvt::http

#include "broker/http/server.h"

#include "broker/net/io/event_loop.h"
#include "broker/net/tls/tls_stream.h"
#include "protocol/base/owned_fd.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <atomic>
#include <thread>
#include <vector>

namespace lvt::http {
namespace {

/// Answers with the body; admits who says so in the header. GET: as many parts as the path's length.
class Echo final : public Handler {
public:
    /// What has been given.
    std::atomic<std::size_t> given_bytes = 0;
    static constexpr std::size_t kPart = 10'000;

    void admit(Request head, std::function<void()> proceed, Respond refuse) override {
        if (head.header("authorization") == "yes") return proceed();
        refuse([] { return Response{401, {}, {}, {}}; });
    }
    void handle(Request request, Respond respond) override {
        if (request.verb == Verb::get || request.verb == Verb::head) {
            const auto left = std::make_shared<std::size_t>(request.target.size());
            return respond([this, left] {
                return Response{
                    200, {}, "text/plain", "first ", [this, left](const SendPart& give) {
                        std::string part = --*left > 0 ? std::string(kPart, 'x') : "";
                        given_bytes += part.size();
                        give(std::move(part));
                    }};
            });
        }
        respond([body = std::move(request.body)] { return Response{200, {}, "text/plain", body}; });
    }
};

class HttpServer : public testing::Test {
protected:
    static constexpr std::size_t kPart = Echo::kPart;

    /// Connected clients who come at once.
    std::vector<OwnedFd> clients(std::size_t count) {
        if (!thread_.joinable()) thread_ = std::thread([this] { loop_.run(); });
        std::vector<OwnedFd> out;
        std::vector<int> accepted;
        while (out.size() < count) {
            int ends[2] = {-1, -1};
            EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
            out.emplace_back(ends[0]);
            accepted.push_back(ends[1]);
        }
        loop_.post([this, accepted = std::move(accepted)] {
            if (!server_) server_ = std::make_unique<Server>(loop_, clock_, options, echo_);
            for (const int fd : accepted) server_->adopt(OwnedFd(fd), {"client", true, false});
        });
        return out;
    }
    OwnedFd client() { return std::move(clients(1).front()); }
    void TearDown() override {
        loop_.stop();
        if (thread_.joinable()) thread_.join();
    }

    static void send(const OwnedFd& socket, std::string_view text) {
        while (!text.empty()) {
            const ssize_t sent = ::send(socket.get(), text.data(), text.size(), MSG_NOSIGNAL);
            if (sent <= 0) return;
            text.remove_prefix(static_cast<std::size_t>(sent));
        }
    }
    /// All until it is closed, or until it ends so.
    static std::string read(const OwnedFd& socket, std::string_view end = {}) {
        std::string out;
        char octets[4096];
        while (end.empty() || !out.ends_with(end)) {
            const ssize_t size = ::recv(socket.get(), octets, sizeof octets, 0);
            if (size <= 0) break;
            out.append(octets, static_cast<std::size_t>(size));
        }
        return out;
    }

    ServerOptions options;
    Echo echo_;

private:
    SystemClock clock_;
    broker::EventLoop loop_;
    std::unique_ptr<Server> server_;
    std::thread thread_;
};

TEST_F(HttpServer, OneConnectionServesMany) {
    const OwnedFd socket = client();
    for (const char* const body : {"one", "two"}) {
        send(socket, std::string("PUT / HTTP/1.1\r\nContent-Length: 3\r\n\r\n") + body);
        const std::string answer = read(socket, body);
        EXPECT_TRUE(answer.starts_with("HTTP/1.1 200 ")) << answer;
    }
}

TEST_F(HttpServer, AnswersInTurnWhatCameAtOnce) {
    const OwnedFd socket = client();
    std::string requests;
    std::string bodies;
    for (int number = 100; number < 200; ++number) {
        const std::string body = std::to_string(number);
        requests += "PUT / HTTP/1.1\r\nContent-Length: 3\r\n\r\n" + body;
        bodies += body;
    }
    send(socket, requests + "DELETE / HTTP/1.1\r\nConnection: close\r\n\r\n");
    const std::string answers = read(socket);
    std::string got;
    for (std::size_t at = 0; (at = answers.find("Content-Length: 3\r\n\r\n", at)) != answers.npos;)
        got += answers.substr(at += 21, 3);
    EXPECT_EQ(got, bodies);
    EXPECT_TRUE(answers.ends_with("Connection: close\r\nContent-Length: 0\r\n\r\n")) << answers;
}

TEST_F(HttpServer, TellsThoseWhoAskToSendTheirBody) {
    const OwnedFd socket = client();
    const std::string go_on = "HTTP/1.1 100 Continue\r\n\r\n";
    send(socket, "PUT / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n");
    EXPECT_EQ(read(socket, go_on), go_on);
    send(socket, "end");
    EXPECT_TRUE(read(socket, "end").starts_with("HTTP/1.1 200 "));
}

TEST_F(HttpServer, ARefusalAfterAHeadHasItsBody) {
    options.unasked_body_bytes_max = 10;
    options.body_bytes_max = 100;
    const OwnedFd socket = client();
    send(socket, "HEAD /xx HTTP/1.1\r\n\r\n");
    EXPECT_TRUE(read(socket, "\r\n\r\n").starts_with("HTTP/1.1 200 "));
    send(socket, "PUT / HTTP/1.1\r\nContent-Length: 101\r\n\r\n");
    EXPECT_TRUE(read(socket).ends_with("limit: 100 bytes\"}"));
}

TEST_F(HttpServer, EndsWhoSendsItsHeaderTooSlowly) {
    options.header_timeout = std::chrono::milliseconds(1);
    const OwnedFd socket = client();
    send(socket, "GET / HT");
    EXPECT_EQ(read(socket), "");
}

TEST_F(HttpServer, EndsWhoSendsItsBodyTooSlowly) {
    options.body_timeout = std::chrono::milliseconds(1);
    const OwnedFd socket = client();
    send(socket, "PUT / HTTP/1.1\r\nContent-Length: 5\r\n\r\nab");
    EXPECT_EQ(read(socket), "");
}

TEST_F(HttpServer, ReadsLongBodiesOnlyFromWhoIsAdmitted) {
    options.unasked_body_bytes_max = 10;
    const std::string body(1000, 'x');
    const OwnedFd refused = client();
    send(refused, "PUT / HTTP/1.1\r\nContent-Length: 1000\r\n\r\n");
    // Nothing of the body was sent, and the answer is there.
    EXPECT_TRUE(read(refused).starts_with("HTTP/1.1 401 "));

    const OwnedFd chunked = client();
    send(chunked, "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");
    EXPECT_TRUE(read(chunked).starts_with("HTTP/1.1 401 "));

    const OwnedFd admitted = client();
    send(admitted, "PUT / HTTP/1.1\r\nAuthorization: yes\r\nContent-Length: 1000\r\n\r\n" + body);
    EXPECT_TRUE(read(admitted, body).starts_with("HTTP/1.1 200 "));
}

TEST_F(HttpServer, RefusedClientsHearItWhateverTheyHaveSent) {
    options.body_bytes_max = 100;
    options.body_limit_key = "the.key";
    const OwnedFd socket = client();
    const std::string body(5'000'000, 'x');
    send(socket, "PUT / HTTP/1.1\r\nContent-Length: 5000000\r\n\r\n" + body);
    const std::string answer = read(socket);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 413 "));
    EXPECT_TRUE(answer.ends_with("limit: 100 bytes, set by the.key\"}")) << answer;
}

TEST_F(HttpServer, BodiesTogetherStayWithinTheBudget) {
    options.memory = std::make_shared<MemoryBudget>(1000, "half of it");
    const OwnedFd first = client();
    const OwnedFd second = client();
    send(first, "PUT / HTTP/1.1\r\nContent-Length: 600\r\n\r\nab");
    while (options.memory->used_bytes() < 600) std::this_thread::yield();
    send(second, "PUT / HTTP/1.1\r\nContent-Length: 600\r\n\r\n");
    std::string answer = read(second);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 503 ")) << answer;
    EXPECT_NE(answer.find("may take 1000 bytes of memory (half of it)"), answer.npos) << answer;

    const OwnedFd third = client();
    send(third, "PUT / HTTP/1.1\r\nContent-Length: 1001\r\n\r\n");
    answer = read(third);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 413 ")) << answer;
    EXPECT_NE(answer.find("needs 1001 bytes"), answer.npos) << answer;

    send(first, std::string(598, 'x'));
    EXPECT_TRUE(read(first, "xxx").starts_with("HTTP/1.1 200 "));
}

TEST_F(HttpServer, BodiesInChunksAreCountedAsTheyCome) {
    options.memory = std::make_shared<MemoryBudget>(100'000, "");
    const OwnedFd socket = client();
    send(socket, "PUT / HTTP/1.1\r\nAuthorization: yes\r\nTransfer-Encoding: chunked\r\n\r\n");
    for (int i = 0; i < 100; ++i) send(socket, "1000\r\n" + std::string(0x1000, 'x') + "\r\n");
    EXPECT_TRUE(read(socket).starts_with("HTTP/1.1 413 "));
}

TEST_F(HttpServer, WhoHoldsMemoryAndDoesNothingGoesWhereOthersNeedIt) {
    options.memory = std::make_shared<MemoryBudget>(1000, "");
    options.stall_check_interval = std::chrono::milliseconds(1);
    const OwnedFd idle = client();
    send(idle, "PUT / HTTP/1.1\r\nContent-Length: 600\r\n\r\nab");
    std::string answer;
    while (!answer.starts_with("HTTP/1.1 200 ")) {
        const OwnedFd other = client();
        send(other, "PUT / HTTP/1.1\r\nContent-Length: 600\r\n\r\n" + std::string(600, 'x'));
        answer = read(other, "x");
        ASSERT_TRUE(answer.starts_with("HTTP/1.1 200 ") || answer.starts_with("HTTP/1.1 503 "));
    }
    EXPECT_EQ(read(idle), "");
}

TEST_F(HttpServer, LongAnswersAreMadeAsTheyAreTaken) {
    const OwnedFd socket = client();
    send(socket, "GET /" + std::string(1000, 'x') + " HTTP/1.1\r\n\r\n");
    // 10 MB are asked for. What is not taken is not made: there is never more than the socket holds.
    std::string answer;
    while (!answer.ends_with("\r\n0\r\n\r\n")) {
        char octets[4096];
        const ssize_t size = ::recv(socket.get(), octets, sizeof octets, 0);
        ASSERT_GT(size, 0);
        answer.append(octets, static_cast<std::size_t>(size));
        EXPECT_LT(echo_.given_bytes, answer.size() + 4'000'000);
    }
    EXPECT_NE(answer.find("Transfer-Encoding: chunked\r\n"), answer.npos);
    EXPECT_GT(answer.size(), 1000 * kPart);

    // The connection goes on.
    send(socket, "HEAD /xx HTTP/1.1\r\n\r\n");
    EXPECT_TRUE(read(socket, "\r\n\r\n").starts_with("HTTP/1.1 200 "));
    send(socket, "PUT / HTTP/1.1\r\nContent-Length: 3\r\n\r\nend");
    EXPECT_TRUE(read(socket, "end").starts_with("HTTP/1.1 200 "));
}

TEST_F(HttpServer, OldClientsKnowTheEndOfALongAnswerByThatOfTheConnection) {
    const OwnedFd socket = client();
    send(socket, "GET /x HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
    const std::string answer = read(socket);
    EXPECT_EQ(answer.find("chunked"), answer.npos);
    EXPECT_TRUE(answer.ends_with("\r\n\r\nfirst " + std::string(kPart, 'x')))
        << answer.substr(0, 300);
}

TEST_F(HttpServer, RefusesHeadersThatDoNotEnd) {
    options.header_bytes_max = 100;
    const OwnedFd socket = client();
    send(socket, "GET / HTTP/1.1\r\nX: " + std::string(1000, 'x'));
    const std::string answer = read(socket);
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 431 "));
    EXPECT_NE(answer.find("longer than 100 bytes"), answer.npos) << answer;
}

TEST_F(HttpServer, WhoWaitsLongestMakesRoom) {
    options.connections_max = 2;
    const OwnedFd first = client();
    const OwnedFd second = client();
    const OwnedFd third = client();
    EXPECT_EQ(read(first), "");
    send(third, "PUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\n3");
    EXPECT_TRUE(read(third, "3").starts_with("HTTP/1.1 200 "));
}

TEST_F(HttpServer, HoweverManyComeAtOnceNoMoreStay) {
    options.connections_max = 4;
    const std::vector<OwnedFd> crowd = clients(20);
    for (std::size_t i = 0; i < 16; ++i) EXPECT_EQ(read(crowd[i]), "") << i;
    for (std::size_t i = 16; i < 20; ++i) {
        send(crowd[i], "PUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\nx");
        EXPECT_TRUE(read(crowd[i], "x").starts_with("HTTP/1.1 200 ")) << i;
    }
}

TEST_F(HttpServer, KnownClientsOutliveAFloodOfStrangers) {
    options.connections_max = 4;
    const OwnedFd known = client();
    for (int round = 0; round < 3; ++round) {
        send(known, "PUT / HTTP/1.1\r\nContent-Length: 1\r\n\r\nx");
        EXPECT_TRUE(read(known, "x").starts_with("HTTP/1.1 200 ")) << round;
        EXPECT_EQ(read(clients(20).front()), "");
    }
}

}  // namespace
}  // namespace lvt::http

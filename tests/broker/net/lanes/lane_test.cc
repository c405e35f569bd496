// A lane drives a protocol that it does not know, beside AMQP, against a real core.
#include "broker/net/lanes/lane.h"

#include "broker/amqp/connection.h"
#include "broker/core/context/session_state.h"
#include "broker/net/accept/handshake_thread.h"
#include "broker/net/accept/listener.h"
#include "tests/broker/auth/late_backend.h"
#include "tests/broker/net/client_socket.h"
#include "tests/broker/net/lanes/line_session.h"
#include "tests/broker/net/tls/test_certificates.h"

#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <future>

namespace lvt::broker {
namespace {

/// The parameter says whether the lane runs on the core's thread.
class LineLane : public testing::TestWithParam<bool> {
protected:
    void start(Milliseconds handshake_timeout = std::chrono::hours(1)) {
        ASSERT_TRUE(core_->finish_recovery({}, clock_.now()).has_value());
        LaneOptions options;
        options.on_core_thread = GetParam();
        options.session.handshake_timeout = handshake_timeout;
        lane_.emplace(options, thread_, clock_, log_, fail_);
        thread_.add_lane(*lane_);
        thread_.authenticator().backends().push_back(backend_);
        const auto make_line = [](SessionParts parts) {
            return std::make_unique<LineSession>(std::move(parts));
        };
        line_port_ = listen(make_line, false);
        secure_port_ = listen(make_line, true);
        amqp_port_ = listen(make_amqp_session, false);
        handshakes_.start([this](Arrival arrival) {
            thread_.loop().post([this, arrival = std::move(arrival)]() mutable {
                lane_->adopt(std::move(arrival));
            });
        });
        lane_->start();
        thread_.start([this] {
            for (const auto& listener : listeners_) listener->close();
        });
    }
    void TearDown() override {
        thread_.stop_and_join();
        lane_->stop();
        lane_->join();
    }

    /// A `secure` listener expects a PROXY header and TLS.
    std::uint16_t listen(SessionFactory factory, bool secure) {
        ListenerOptions options{"127.0.0.1"};
        options.make_session = std::move(factory);
        listeners_.push_back(Listener::bind(options, thread_.loop(), clock_, log_).value());
        Listener* const listener = listeners_.back().get();
        listener->start([this, listener, secure](int fd) {
            if (secure) return handshakes_.take(listener->arrival(fd), true, tls_);
            lane_->adopt(listener->arrival(fd));
        });
        return listener->port();
    }
    /// Runs the action as a turn of the core, and waits for it.
    void in_turn(const std::function<void(Core&, Time)>& action) {
        std::promise<void> done;
        thread_.call([&](Core& core, Time now) {
            action(core, now);
            done.set_value();
        });
        done.get_future().get();
    }
    ClientSocket log_in() const {
        ClientSocket client(line_port_);
        client.send("login guest guest\n");
        EXPECT_TRUE(read_line(client).starts_with("welcome guest at 127.0.0.1:"));
        return client;
    }
    /// Returns an empty string at the end of the stream.
    static std::string read_line(ClientSocket& client) {
        std::string line;
        for (std::string one; (one = client.receive(1)) != "\n" && !one.empty();) line += one;
        return line;
    }

    const FatalHandler fail_ = [](const Error& error) { ADD_FAILURE() << error.message; };
    SystemClock clock_;
    SystemRandom random_;
    NullLogSink log_;
    std::unique_ptr<Core> core_ = Core::create(CoreOptions{}, 1, random_, log_);
    CoreThread thread_{*core_, clock_, fail_};
    std::optional<Lane> lane_;
    std::shared_ptr<LateBackend> backend_ = std::make_shared<LateBackend>();
    std::shared_ptr<TlsContext> tls_;
    AdmissionControl admission_{1, clock_, log_};
    HandshakeThread handshakes_{
        HandshakeOptions{Milliseconds(0), {}, 4, Milliseconds(10)},
        admission_,
        clock_,
        log_,
        fail_};
    std::vector<std::shared_ptr<Listener>> listeners_;
    std::uint16_t line_port_ = 0;
    std::uint16_t secure_port_ = 0;
    std::uint16_t amqp_port_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Inline, LineLane, testing::Bool());

TEST_P(LineLane, ServesTwoProtocolsAndKnowsTheirNames) {
    start();
    ClientSocket client = log_in();
    ClientSocket amqp(amqp_port_);
    amqp.send(amqp::kProtocolHeader);
    client.send("send one\nsend two\n");

    EXPECT_EQ(amqp.receive_exactly(11).substr(7), ByteView("\0\x0a\0\x0a", 4));
    EXPECT_EQ(read_line(client), "message one");
    EXPECT_EQ(read_line(client), "message two");
    in_turn([](Core& core, Time) { EXPECT_EQ(core.sessions()[0][0]->protocol, "LINE 1"); });
}

TEST_P(LineLane, ServesItBehindAProxyHeaderAndTls) {
    TestCertificates certificates;
    certificates.issue("server");
    TlsConfig config;
    config.identity.certfile = certificates.certificate("server");
    config.identity.keyfile = certificates.key("server");
    tls_ = TlsContext::load(config, clock_, log_).value();
    start();
    ClientSocket client(secure_port_);
    client.send("PROXY TCP4 192.0.2.1 192.0.2.2 1000 2000\r\n");
    const SslContextPtr context(SSL_CTX_new(TLS_client_method()));
    const SslPtr ssl(SSL_new(context.get()));
    SSL_set_fd(ssl.get(), client.fd());
    ASSERT_EQ(SSL_connect(ssl.get()), 1);

    const ByteView login = "login ann token\n";
    SSL_write(ssl.get(), login.data(), static_cast<int>(login.size()));
    for (bool asked = false; !asked; std::this_thread::yield())
        in_turn([&](Core&, Time) { asked = backend_->waiting() > 0; });
    thread_.loop().post([this] { backend_->answer({granted("anna", ".*")}); });

    std::array<char, 100> line{};
    SSL_read(ssl.get(), line.data(), line.size() - 1);
    EXPECT_STREQ(line.data(), "welcome anna at 192.0.2.1:1000\n");
}

TEST_P(LineLane, RunsItsTimer) {
    start(Milliseconds(1));
    ClientSocket client(line_port_);
    EXPECT_EQ(read_line(client), "error timeout");
    EXPECT_EQ(read_line(client), "");
}

TEST_P(LineLane, BlocksAPublisherDuringAnAlarm) {
    start();
    ClientSocket client = log_in();
    in_turn([](Core& core, Time now) { core.on_alarm({.disk = true}, now); });
    client.send("send one\n");
    EXPECT_EQ(read_line(client), "blocked");

    client.send("send two\n");
    in_turn([](Core& core, Time now) { core.on_alarm({}, now); });
    std::string rest;
    for (int i = 0; i < 3; ++i)
        if (const std::string line = read_line(client); line != "unblocked") rest += line + ';';
    EXPECT_EQ(rest, "message one;message two;");
}

TEST_P(LineLane, ClosesItWhenItsUserIsDeleted) {
    start();
    ClientSocket client = log_in();
    thread_.administer(ChangeDefinitions{{DeleteUser{"guest"}}}, [](const AdminReply&) {});
    EXPECT_EQ(read_line(client), "error user 'guest' is deleted");
    EXPECT_EQ(read_line(client), "");
}

}  // namespace
}  // namespace lvt::broker

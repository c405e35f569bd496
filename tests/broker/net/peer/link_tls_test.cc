// Links between nodes with TLS: who talks to whom while a cluster is switched over, and whose
// certificates are accepted.
#include "tests/broker/net/peer/peer_node.h"
#include "tests/broker/net/tls/test_certificates.h"

#include <gtest/gtest.h>

#include <tuple>

namespace lvt::broker {
namespace {

using cluster::FrameType;
using cluster::LinkFrame;

class LinkTlsTest : public testing::Test {
protected:
    LinkTlsTest() {
        ours.issue("a");
        ours.issue("b");
    }

    LinkTls tls(
        LinkTlsMode mode, const std::string& name, const TestCertificates& authority,
        bool verify = true) {
        if (mode == LinkTlsMode::off) return {};
        TlsConfig config;
        config.key = "cluster.tls";
        config.identity.certfile = authority.certificate(name);
        config.identity.keyfile = authority.key(name);
        if (verify) config.cacertfile = authority.authority();
        config.verify_peer = config.fail_if_no_peer_cert = verify;
        config.between_nodes = true;
        config.tls_1_2 = false;
        return {mode, TlsContext::load(config, clock, log).value()};
    }
    LinkTls tls(LinkTlsMode mode, const std::string& name) { return tls(mode, name, ours); }

    /// Whether a's greeting reaches b, and b's long answer a; else both logs have to say something
    /// with `fault` in it.
    bool talk(const LinkTls& of_a, const LinkTls& of_b, std::string_view fault) {
        EventLoop loop;
        PeerNode a(loop, "orders", "s", of_a);
        PeerNode b(loop, "orders", "s", of_b);
        std::size_t answered = 0;
        b.on_frame = [&](std::uint64_t link, const LinkFrame& frame) {
            EXPECT_EQ(frame, (LinkFrame{FrameType::formation, "hello"}));
            b.transport.reply(link, FrameType::group, Bytes(kAnswerBytes, 'y'));
        };
        a.on_frame = [&](std::uint64_t, const LinkFrame& frame) {
            answered = frame.payload.size();
        };
        const auto say = [&] {
            a.transport.send("127.0.0.1", b.listener->port(), FrameType::formation, hello());
        };
        run_until(
            loop, [&] { return answered != 0 || (a.log.has(fault) && b.log.has(fault)); }, say);
        said = a.log.lines;
        a.transport.close();
        b.transport.close();
        return answered == kAnswerBytes;
    }
    bool a_said(std::string_view part) const {
        return std::ranges::any_of(
            said, [&](const auto& one) { return one.find(part) != std::string::npos; });
    }

    static constexpr std::size_t kAnswerBytes = 3'000'000;
    TestCertificates ours;
    TestCertificates theirs;
    SystemClock clock;
    Lines log;
    std::vector<std::string> said;
};

using Modes = std::tuple<LinkTlsMode, LinkTlsMode>;
class LinkTlsModes : public LinkTlsTest, public testing::WithParamInterface<Modes> {};

TEST_P(LinkTlsModes, NodesTalkUnlessOneWantsWhatTheOtherIsNotToldToSpeak) {
    const LinkTlsMode dialer = std::get<0>(GetParam());
    const LinkTlsMode acceptor = std::get<1>(GetParam());
    const auto has = [&](LinkTlsMode mode) { return dialer == mode || acceptor == mode; };
    const bool apart = has(LinkTlsMode::off) && has(LinkTlsMode::required);
    const char* const fault = apart ? "cluster.tls.mode" : "no such line";
    EXPECT_EQ(talk(tls(dialer, "a"), tls(acceptor, "b"), fault), !apart);
    const bool falls_back = dialer == LinkTlsMode::optional && acceptor == LinkTlsMode::off;
    EXPECT_EQ(a_said("are not encrypted: it has closed the connection without"), falls_back);
}

INSTANTIATE_TEST_SUITE_P(
    All, LinkTlsModes,
    testing::Combine(
        testing::Values(LinkTlsMode::off, LinkTlsMode::optional, LinkTlsMode::required),
        testing::Values(LinkTlsMode::off, LinkTlsMode::optional, LinkTlsMode::required)));

TEST_F(LinkTlsTest, ACertificateOfAnotherAuthorityIsRefusedAndBothLogsNameTheKeys) {
    theirs.issue("b");
    EXPECT_FALSE(talk(
        tls(LinkTlsMode::required, "a"),
        tls(LinkTlsMode::required, "b", theirs),
        "cluster.tls.cacertfile"));
    EXPECT_TRUE(a_said("its certificate is not accepted"));
}

TEST_F(LinkTlsTest, WhereTlsIsOptionalACertificateThatIsNotAcceptedCostsTheEncryptionAlone) {
    theirs.issue("b");
    EXPECT_TRUE(talk(
        tls(LinkTlsMode::optional, "a"), tls(LinkTlsMode::optional, "b", theirs), "no such line"));
    EXPECT_TRUE(a_said("are not encrypted: its certificate is not accepted"));
}

TEST_F(LinkTlsTest, CertificatesOfServersAreEnoughAndThoseOfClientsAreNot) {
    for (const char* const name : {"a", "b"}) ours.issue(name, "DNS:x", {}, "serverAuth");
    ours.issue("client", "DNS:x", {}, "clientAuth");
    const LinkTls b = tls(LinkTlsMode::required, "b");
    EXPECT_TRUE(talk(tls(LinkTlsMode::required, "a"), b, "no such line"));
    EXPECT_FALSE(talk(tls(LinkTlsMode::required, "client"), b, "cluster.tls.certfile"));
    EXPECT_TRUE(a_said("it does not accept this node's certificate"));
}

TEST_F(LinkTlsTest, WithoutVerificationAnyCertificateWillDo) {
    theirs.issue("b");
    EXPECT_TRUE(talk(
        tls(LinkTlsMode::required, "a", ours, false),
        tls(LinkTlsMode::required, "b", theirs, false),
        "no such line"));
}

TEST_F(LinkTlsTest, LinksForOneUseFallBackToo) {
    EventLoop loop;
    std::uint64_t opened = 0;
    PeerNode b(loop, "orders", "s");
    SystemRandom random;
    PeerTransport a(
        {.cluster_name = "orders", .secret = "s", .tls = tls(LinkTlsMode::optional, "a")},
        {.on_frame = {},
         .resolve = {},
         .on_open = [&](std::uint64_t link) { opened = link; },
         .on_closed = [](std::uint64_t link) { FAIL() << link; },
         .on_refused = {}},
        loop,
        clock,
        random,
        log);
    std::uint64_t asked = 0;
    loop.post([&] { asked = a.open("127.0.0.1", b.listener->port()); });
    run_until(loop, [&] { return opened != 0; }, [] {});
    EXPECT_EQ(opened, asked);
    a.close();
}

}  // namespace
}  // namespace lvt::broker

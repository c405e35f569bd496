#include "cluster/transport/peer_link.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <utility>

// docs/internals/node-protocol.md draws these bytes; the numbers are frozen on the wire.

namespace lvt::cluster {
namespace {

constexpr ByteView kMagic = "LVRT";
/// A release that changes any message between nodes raises this, so that nothing else has to.
constexpr std::uint8_t kVersion = 3;
constexpr std::size_t kProofBytes = 32;
constexpr std::size_t kFrameHeaderBytes = 5;

/// With which a TLS connection begins.
constexpr char kTlsHandshake = 0x16;

enum Verdict : std::uint8_t {
    fine = 0,
    other_version = 1,
    other_cluster = 2,
    wrong_secret = 3,
    not_encrypted = 4
};

}  // namespace

PeerLink::PeerLink(Options options) : options_(std::move(options)) {
    ASSERT(options_.nonce.size() == kNonceBytes);
    if (options_.dialer) greet(fine);
}

void PeerLink::greet(std::uint8_t verdict) {
    ByteWriter out(output_);
    out.raw(kMagic);
    out.u8(kVersion);
    out.u8(verdict);
    out.short_string(options_.cluster_name);
    out.raw(options_.nonce);
}

void PeerLink::fail(LinkFault fault, std::string text) {
    fault_ = fault;
    fault_text_ = std::move(text);
}

/// Over everything that was said before, and which side says it: what one proves cannot be sent back to it.
Bytes PeerLink::proof(bool dialers) const {
    const bool own = dialers == options_.dialer;
    Bytes text;
    ByteWriter out(text);
    out.raw(dialers ? "leveret dials" : "leveret accepts");
    out.u8(kVersion);
    out.short_string(options_.cluster_name);
    out.raw(own ? options_.nonce : their_nonce_);
    out.raw(own ? their_nonce_ : options_.nonce);
    out.raw(session_);
    Bytes sum(kProofBytes, '\0');
    unsigned size = 0;
    const auto* const done = ::HMAC(
        ::EVP_sha256(),
        options_.secret.data(),
        static_cast<int>(options_.secret.size()),
        reinterpret_cast<const unsigned char*>(text.data()),
        text.size(),
        reinterpret_cast<unsigned char*>(sum.data()),
        &size);
    ASSERT(done && size == kProofBytes);
    return sum;
}

void PeerLink::receive(ByteView bytes) {
    if (fault_) return;
    if (missing_ > 0) {
        const ByteView more = bytes.substr(0, missing_);
        partial_.payload.append(more);
        missing_ -= more.size();
        bytes.remove_prefix(more.size());
        if (missing_ > 0) return;
        frames_.push_back(std::exchange(partial_, {}));
    }
    // Seldom: most reads begin and end amid a frame.
    Bytes joined = std::exchange(input_, {});
    if (!joined.empty()) joined.append(bytes);
    ByteView in = joined.empty() ? bytes : ByteView(joined);
    while (!fault_ && step(in)) {
    }
    input_ = in;
}

bool PeerLink::step(ByteView& in) {
    switch (state_) {
        case State::greeting:
            return on_greeting(in);
        case State::proof:
            return on_proof(in);
        case State::verdict:
            return on_verdict(in);
        case State::ready:
            break;
    }
    return on_frame(in);
}

/// Whether it may become a greeting.
bool PeerLink::speaks_our_protocol(ByteView in) {
    const ByteView magic = in.substr(0, kMagic.size());
    if (in.starts_with(kTlsHandshake)) {
        fail(
            LinkFault::encryption,
            "it speaks TLS, and this node does not (cluster.tls.mode = optional here lets it in; "
            "one that is optional itself comes again without)");
    } else if (magic != kMagic.substr(0, magic.size())) {
        fail(LinkFault::nonsense, "it does not speak Leveret's protocol between nodes");
    }
    return !fault_;
}

bool PeerLink::on_greeting(ByteView& in) {
    if (!speaks_our_protocol(in)) return false;
    ByteReader reader(in);
    (void)reader.view(kMagic.size());
    const std::uint8_t version = reader.u8();
    if (!reader.ok()) return false;
    // What follows the version is the version's.
    if (version != kVersion) {
        if (!options_.dialer) greet(other_version);
        fail(
            LinkFault::version,
            fmt::format(
                "it runs another version of Leveret (version {} of the protocol between nodes, "
                "this node has {}); stop all nodes, and start them with the same version",
                version,
                kVersion));
        return false;
    }
    if (demands_encryption_) {
        greet(not_encrypted);
        fail(
            LinkFault::encryption,
            "it does not speak TLS, and this node requires it (cluster.tls.mode there must be "
            "optional or required)");
        return false;
    }
    const std::uint8_t verdict = reader.u8();
    const std::string name(reader.short_string());
    const ByteView nonce = reader.view(kNonceBytes);
    if (!reader.ok()) return false;
    if (verdict == not_encrypted) {
        fail(
            LinkFault::encryption,
            "it requires TLS (cluster.tls.mode here must be optional or required)");
        return false;
    }
    if (verdict > other_cluster) {
        fail(LinkFault::nonsense, "its greeting is malformed");
        return false;
    }
    if (name != options_.cluster_name || verdict == other_cluster) {
        if (!options_.dialer) greet(other_cluster);
        fail(
            LinkFault::cluster,
            fmt::format(
                "it belongs to cluster '{}', this node to '{}' (cluster_name)",
                log_text(name),
                options_.cluster_name));
        return false;
    }
    if (nonce == options_.nonce) {
        fail(LinkFault::nonsense, "it sends this node's own challenge back");
        return false;
    }
    their_nonce_ = nonce;
    in = reader.rest();
    if (options_.dialer) {
        output_ += proof(true);
        state_ = State::verdict;
    } else {
        greet(fine);
        state_ = State::proof;
    }
    return true;
}

bool PeerLink::on_proof(ByteView& in) {
    if (in.size() < kProofBytes) return false;
    const Bytes expected = proof(true);
    if (::CRYPTO_memcmp(in.data(), expected.data(), kProofBytes) != 0) {
        output_.push_back(static_cast<char>(wrong_secret));
        fail(LinkFault::secret, "it does not know this cluster's secret (cluster.secret)");
        return false;
    }
    in.remove_prefix(kProofBytes);
    output_.push_back(static_cast<char>(fine));
    output_ += proof(false);
    state_ = State::ready;
    return true;
}

bool PeerLink::on_verdict(ByteView& in) {
    if (in.empty()) return false;
    if (in.front() == static_cast<char>(wrong_secret)) {
        fail(LinkFault::secret, "its secret differs from this node's (cluster.secret)");
        return false;
    }
    if (in.size() < 1 + kProofBytes) return false;
    const Bytes expected = proof(false);
    if (in.front() != static_cast<char>(fine) ||
        ::CRYPTO_memcmp(in.data() + 1, expected.data(), kProofBytes) != 0) {
        fail(LinkFault::secret, "it cannot prove that it knows the secret (cluster.secret)");
        return false;
    }
    in.remove_prefix(1 + kProofBytes);
    state_ = State::ready;
    return true;
}

bool PeerLink::on_frame(ByteView& in) {
    if (in.size() < kFrameHeaderBytes) return false;
    ByteReader reader(in);
    const std::size_t size = reader.u32();
    const std::uint8_t type = reader.u8();
    const bool known = type >= static_cast<std::uint8_t>(FrameType::formation) &&
                       type <= static_cast<std::uint8_t>(FrameType::answer);
    if (size > kFrameBytesMax || !known) {
        fail(
            LinkFault::nonsense,
            known ? "it sent a malformed frame"
                  : fmt::format("it sends frames of type {}, which this node does not know", type));
        return false;
    }
    in = reader.rest();
    const ByteView payload = in.substr(0, size);
    in.remove_prefix(payload.size());
    if (payload.size() == size) {
        frames_.push_back({static_cast<FrameType>(type), Bytes(payload)});
        return true;
    }
    partial_.type = static_cast<FrameType>(type);
    // All at once: one that grows is copied again and again.
    partial_.payload.reserve(size);
    partial_.payload = payload;
    missing_ = size - payload.size();
    return false;
}

Bytes PeerLink::head_of(FrameType type, std::size_t payload_bytes) {
    ASSERT(payload_bytes <= kFrameBytesMax);
    Bytes head;
    ByteWriter out(head);
    out.u32(static_cast<std::uint32_t>(payload_bytes));
    out.u8(static_cast<std::uint8_t>(type));
    return head;
}

void PeerLink::leave_behind(std::span<const ByteView> parts, std::size_t sent) {
    for (const ByteView part : parts) {
        const std::size_t taken = std::min(sent, part.size());
        output_.append(part.substr(taken));
        sent -= taken;
    }
}

}  // namespace lvt::cluster

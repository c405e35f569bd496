// PeerLink: one connection between two nodes without its socket: octets in, frames out, and the other way round. docs/internals/node-protocol.md draws them.
//
// Before the first frame both sides say which protocol and which cluster they speak for, and prove that they know the cluster's secret, without
// telling it: each answers the other's random challenge with an HMAC. What comes after is neither encrypted nor signed here: TLS, where there is
// any, is below (broker/net/peer/link_stream.h).
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace lvt::cluster {

enum class FrameType : std::uint8_t {
    formation = 1,  // formation_message.h
    group = 2,      // raft/message.h
    lease = 3,      // node/leases.h, to and from whoever leads the group
    stream =
        4,  // what is not lost on the way while the link stands (broker/net/peer/peer_streams.h)
    question = 5,  // inquiry.h
    answer = 6,    // the same
};

struct LinkFrame {
    FrameType type = FrameType::formation;
    Bytes payload;

    bool operator==(const LinkFrame&) const = default;
};

/// Why a link cannot be.
enum class LinkFault {
    version,   // the other side speaks another version
    cluster,   // it belongs to a cluster of another name
    secret,    // it does not know the secret, or we do not
    nonsense,  // it speaks something else
    encryption  // one side wants TLS that the other does not speak, or does not accept its certificate
};

class PeerLink {
public:
    struct Options {
        bool dialer = false;
        /// At most 255 octets.
        std::string cluster_name;
        std::string secret;
        /// Random, kNonceBytes of it, never used again.
        Bytes nonce;
    };
    static constexpr std::size_t kNonceBytes = 16;
    static constexpr std::size_t kFrameBytesMax = 64u << 20;

    explicit PeerLink(Options options);

    /// Before the first receive(): the link is encrypted, and these octets belong to this TLS session alone. They go into the proofs, so that
    /// nobody between the nodes can pass them on from one session to another.
    void bind(Bytes session) { session_ = std::move(session); }
    /// Before the first receive(): the other side is told that it must encrypt, and fails.
    void demand_encryption() { demands_encryption_ = true; }
    /// What carries its octets cannot go on.
    void fail(LinkFault fault, std::string text);

    /// What came from the other side. Nothing once it has failed.
    void receive(ByteView bytes);
    /// Both sides have proved themselves: frames may be sent.
    bool ready() const { return state_ == State::ready; }
    std::optional<LinkFault> fault() const { return fault_; }
    /// One line for the log; empty where there is no fault.
    const std::string& fault_text() const { return fault_text_; }

    /// What stands before a payload of at most kFrameBytesMax octets. The caller may give a frame to the socket itself while output() is empty.
    static Bytes head_of(FrameType type, std::size_t payload_bytes);
    /// The socket took the first `sent` octets of the frame's parts: the others join output().
    void leave_behind(std::span<const ByteView> parts, std::size_t sent);

    /// For the socket, also after a fault: the other side shall learn why.
    ByteView output() const { return ByteView(output_).substr(sent_); }
    void sent(std::size_t bytes) {
        sent_ += bytes;
        // What waits may be much: it is moved only when more has been sent.
        if (2 * sent_ < output_.size()) return;
        output_.erase(0, sent_);
        sent_ = 0;
    }
    std::vector<LinkFrame> take_frames() { return std::exchange(frames_, {}); }

private:
    enum class State { greeting, proof, verdict, ready };

    /// Takes one step's octets from `in`; false where there are not enough.
    bool step(ByteView& in);
    bool speaks_our_protocol(ByteView in);
    bool on_greeting(ByteView& in);
    bool on_proof(ByteView& in);
    bool on_verdict(ByteView& in);
    bool on_frame(ByteView& in);
    void greet(std::uint8_t verdict);
    Bytes proof(bool dialers) const;

    Options options_;
    Bytes session_;
    bool demands_encryption_ = false;
    State state_ = State::greeting;
    std::optional<LinkFault> fault_;
    std::string fault_text_;
    Bytes their_nonce_;
    /// What has come of something that cannot be understood yet.
    Bytes input_;
    /// A frame that has not come whole, and how much of it is missing.
    LinkFrame partial_;
    std::size_t missing_ = 0;
    Bytes output_;
    /// Of its front.
    std::size_t sent_ = 0;
    std::vector<LinkFrame> frames_;
};

}  // namespace lvt::cluster

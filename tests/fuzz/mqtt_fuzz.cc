// An MQTT session sends the same well-formed packets however its input is cut, and comes to its
// end. A fake core returns each publish to its consumers, so properties are mapped both ways.
#include "broker/core/api/tables.h"
#include "broker/mqtt/session/session.h"
#include "protocol/amqp/properties.h"
#include "tests/fuzz/pieces.h"

namespace lvt::broker::mqtt {
namespace {

class MqttDriver final : public Host {
public:
    /// Returns all that the session has sent.
    Bytes run(ByteView stream, std::uint8_t cut) {
        config_.packet_bytes_max = 20'000;
        config_.sparkplug = stream.size() % 2 == 0;
        config_.disconnects_unauthorized = stream.size() % 3 != 0;
        // The core answers after each packet, so that the cuts do not change the order of events.
        while (!stream.empty()) {
            const std::optional<FixedHeader> header = read_fixed_header(stream);
            const bool is_whole = header && header->header_size > 0;
            const ByteView packet =
                stream.substr(0, is_whole ? header->packet_size() : Bytes::npos);
            stream.remove_prefix(packet.size());
            for_each_piece(packet, cut, [this](ByteView piece) {
                if (session_.wants_read()) session_.on_bytes(piece, kNow);
                settle();
            });
        }
        session_.on_socket_closed(kNow);
        settle();
        ASSERT(session_.done() && !is_claimed_);
        return sent_;
    }
    virtual ~MqttDriver() = default;

private:
    static constexpr SessionId kId{1, 1};
    static constexpr Time kNow{Milliseconds(1'000), Milliseconds(1'000)};

    void check_user(Bytes /*key*/, ClientAddress /*client*/, Bytes /*user*/) override {
        notify(Notice::may_claim);
    }
    void claim(
        Bytes /*key*/, ClientAddress /*client*/, Bytes /*user*/, bool /*is_generated*/) override {
        is_claimed_ = true;
        notify(Notice::admitted);
    }
    void release(
        Bytes /*key*/, ClientAddress /*client*/, std::optional<StoredWill> /*waiting*/) override {
        is_claimed_ = false;
    }
    void store_will(Bytes /*key*/, ClientAddress /*client*/, StoredWill will) override {
        const Bytes value = will.encode();
        ASSERT(StoredWill::decode(value)->encode() == value);
        notify(Notice::will_stored);
    }
    void cancel_will(Bytes /*key*/, ClientAddress /*client*/) override {}
    void check_group(Bytes /*key*/, ClientAddress /*client*/, Bytes /*filter*/) override {
        notify(Notice::group_is_abandoned);
    }
    bool has_paused(Milliseconds /*since*/, Milliseconds /*now*/) const override { return false; }
    void notify(Notice notice) { effects_.push_back(effect_of(kId, notice)); }
    std::optional<Bytes> mapped_vhost(ByteView /*parameter*/, ByteView /*name*/) const override {
        return std::nullopt;
    }
    bool is_clustered() const override { return true; }

    void settle() {
        const OutputBuffer& output = session_.output_buffer();
        do {
            for (LaneEffect& effect : std::exchange(effects_, {}))
                ASSERT(session_.on_effects({&effect, 1}, kNow) == 1);
            session_.end_of_turn(kNow);
            while (!output.empty()) {
                sent_ += output.view();
                session_.consume_output(output.view().size(), kNow);
            }
            for (const LaneCommand& command : std::exchange(commands_, {}))
                std::visit([this](const auto& one) { answer(one); }, command);
        } while (!effects_.empty() || session_.has_more_output());
    }

    template <class Command>
    void answer(const Command& /*command*/) {}
    void answer(const Login& login) {
        effects_.emplace_back(LoginDecided{kId, login.request->user == "guest"});
    }
    void answer(const OpenVhost& /*open*/) { effects_.emplace_back(VhostOpened{kId}); }
    void answer(const CloseSession& /*close*/) { effects_.emplace_back(SessionClosed{kId}); }
    void answer(const AwaitDurable& wait) {
        effects_.emplace_back(Confirm{kId, wait.channel, false, wait.number, wait.number});
    }
    void answer(const Cancel& cancel) {
        consumers_.erase(cancel.slot);
        reply(cancel.channel);
    }

    void answer(const Perform& perform) {
        if (const auto* const bind = std::get_if<amqp::QueueBind>(perform.method.get()))
            check(perform.channel, bind->routing_key);
        else if (!std::holds_alternative<amqp::ConfirmSelect>(*perform.method))
            reply(perform.channel);
    }
    void answer(const CheckRead& read) { check(read.channel, read.target->routing_key); }
    void answer(const CheckWrite& write) { check(write.channel, write.target->routing_key); }
    void answer(const BindAll& bind) { reply(bind.channel); }
    void answer(const LeaveGroup& leave) { reply(leave.channel); }
    void answer(const DeleteLeftover& deletion) { reply(deletion.channel); }
    void check(ChannelId channel, ByteView key) {
        key == "denied" ? fail(channel, amqp::ReplyCode::access_refused) : reply(channel);
    }

    void answer(const WriteTable& write) { answer(static_cast<const Publish&>(write)); }
    void answer(const PublishWill& will) { answer(static_cast<const Publish&>(will)); }
    void answer(const Publish& publish) {
        const MessagePtr& message = publish.message;
        ASSERT(amqp::Properties::validate(message->properties()).has_value());
        if (message->routing_key() == "denied")
            return fail(publish.channel, amqp::ReplyCode::access_refused);
        if (message->exchange() == ByteView(kRetainedTable) && !message->body().empty())
            retained_ = message;
        if (message->exchange() == config_.exchange)
            for (auto& [slot, count] : consumers_) deliver(slot, count++, message);
        if (const std::uint64_t seqno = publish.publish_seqno)
            effects_.emplace_back(
                Confirm{kId, publish.channel, message->routing_key() == "full", seqno, seqno});
    }

    void answer(const Consume& consume) {
        if (consume.slot != kTableSlot) {
            consumers_[consume.slot] = 0;
            return reply(consume.channel);
        }
        if (retained_) deliver(kTableSlot, 0, retained_);
        deliver(kTableSlot, 0, MessageBuilder::build(pool_, {{}, {}, ByteView("\0\0", 2)}, {}));
    }

    void deliver(ConsumerSlot slot, DeliveryIndex index, const MessagePtr& message) {
        effects_.emplace_back(
            Deliver{kId, kConsumeChannel, false, slot < kQos1Slot, slot, index, message});
    }
    void reply(ChannelId channel) {
        effects_.emplace_back(Reply{kId, channel, std::make_unique<amqp::Method>()});
    }
    void fail(ChannelId channel, amqp::ReplyCode code) {
        effects_.emplace_back(ChannelFailed{kId, channel, amqp::AmqpError{code, "no"}});
    }

    MqttConfig config_;
    SessionOptions options_;
    MessagePool pool_;
    SeededRandom random_{1};
    NullLogSink log_;
    CommandBatch commands_;
    EffectBatch effects_;
    std::map<ConsumerSlot, DeliveryIndex> consumers_;
    MessagePtr retained_;
    bool is_claimed_ = false;
    Bytes sent_;
    Session session_{
        {kId, options_, pool_, random_, log_, commands_, {"peer", true}, kNow}, config_, *this};
};

void check_mqtt_output(ByteView output) {
    while (!output.empty()) {
        const std::optional<FixedHeader> header = read_fixed_header(output);
        ASSERT(header && header->header_size > 0 && header->packet_size() <= output.size());
        if (header->type == PacketType::publish) {
            // The layout of MQTT 3.1.1 takes any properties for a part of the payload.
            Version version = Version::v3_1_1;
            const ByteView body = output.substr(header->header_size, header->body_size);
            ASSERT(std::holds_alternative<PublishPacket>(decode_packet(*header, body, version)));
        }
        output.remove_prefix(header->packet_size());
    }
}

}  // namespace
}  // namespace lvt::broker::mqtt

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvt::broker::mqtt;
    const auto [cut, stream] = lvt::pieced_input(lvt::as_view(data, size));
    const lvt::Bytes output = MqttDriver().run(stream, 0);
    ASSERT(output == MqttDriver().run(stream, cut));
    check_mqtt_output(output);
    // The entries of the session table come from the disk and from other nodes.
    (void)StoredWill::decode(stream);
    if (auto identities = PacketIdentities::decode(stream)) identities->release(cut);
    return 0;
}

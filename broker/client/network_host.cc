#include "broker/client/network_host.h"

#include "protocol/amqp/postpone.h"
#include "storage/named_thread.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

namespace lvt::api {

namespace {

/// Messages beyond this wait in the client, where they can still time out without being sent.
constexpr std::size_t kUnsentBytesMax = 1024 * 1024;
/// A content header frame has this many bytes besides the properties.
constexpr std::size_t kHeaderFrameBytes = 20;

class NetworkTransport final : public Transport {
public:
    NetworkTransport(
        broker::EndpointContext& context, const broker::LinkUri& uri, const Bytes& name,
        TransportEvents& events)
        : events_(events),
          address_(uri.shown),
          endpoint_(
              context, uri, name,
              {[this] { on_open(); }, [this](const auto& error) { on_end(&error); }}) {}

    std::uint16_t channel_max() const override {
        return endpoint_.channel_max() == 0 ? UINT16_MAX : endpoint_.channel_max();
    }

    bool can_publish() override {
        const bool can = blocked_reason().empty() && endpoint_.unsent_bytes() < kUnsentBytesMax;
        owes_writable_ |= !can;
        return can;
    }

    ByteView blocked_reason() const override { return endpoint_.blocked_reason(); }
    bool is_rabbitmq() const override {
        // Leveret may call its product RabbitMQ too.
        const auto platform = endpoint_.server_properties().find("platform");
        return platform && platform->string().value_or("").starts_with("Erlang");
    }
    bool holds_delays() const override {
        const auto all = endpoint_.server_properties().find("capabilities");
        return all && amqp::TableView(all->table().value_or(""))
                          .find(amqp::kPostponeCapability)
                          .has_value();
    }

    Result<void> check(const Outgoing& message) const override {
        if (message.properties.size() + kHeaderFrameBytes <= endpoint_.frame_max()) return {};
        return invalid(
            fmt::format("the properties do not fit a frame of {} bytes", endpoint_.frame_max()));
    }

    void call(std::uint16_t channel, amqp::Method method) override {
        listen(channel);
        // An error also arrives as ChannelEvents::on_closed.
        endpoint_.call(channel, method, [&events = events_, channel](const auto& reply) {
            if (reply.has_value()) events.on_reply(channel, *reply);
        });
    }

    void publish(std::uint16_t channel, const Outgoing& message) override {
        endpoint_.publish(channel, message, message.mandatory);
    }

    void settle(
        std::uint16_t channel, std::uint64_t tag, Verdict verdict, Milliseconds delay) override {
        if (verdict == Verdict::ack)
            endpoint_.send(channel, amqp::BasicAck{tag, false});
        else if (verdict == Verdict::postpone)
            endpoint_.send(
                channel, amqp::Postpone{tag, static_cast<std::uint64_t>(delay.count())}.method());
        else if (verdict == Verdict::requeue)
            endpoint_.send(channel, amqp::BasicNack{tag, false, true});
        else
            endpoint_.send(channel, amqp::BasicReject{tag, verdict == Verdict::retry});
    }

    bool withdraw(std::uint16_t, std::optional<std::uint64_t>) override { return false; }

    void close_channel(std::uint16_t channel) override {
        listen(channel);
        endpoint_.call(
            channel, amqp::ChannelClose{200, "done", 0, 0}, [this, channel](const auto& reply) {
                if (reply.has_value()) on_closed(channel, std::nullopt);
            });
    }

    void close() override {
        endpoint_.close([this](const broker::EndpointError* error) { on_end(error); });
    }

private:
    void on_open() {
        // Channel 0 never closes, so its event reports every turn of the connection.
        broker::ChannelEvents turns;
        turns.on_turn_end = [this] {
            if (std::exchange(owes_writable_, false)) events_.on_writable();
        };
        endpoint_.listen(0, std::move(turns));
        events_.on_open();
    }

    void on_end(const broker::EndpointError* error) {
        if (!error) return events_.on_end(std::nullopt);
        events_.on_end(error_of_reply(error->code, address_ + ": " + error->text));
    }

    void on_closed(std::uint16_t channel, const std::optional<Error>& error) {
        listening_.erase(channel);
        events_.on_closed(channel, error);
    }

    void listen(std::uint16_t channel) {
        if (!listening_.insert(channel).second) return;
        broker::ChannelEvents events;
        events.on_delivery = [this, channel](std::uint64_t tag, broker::CarriedMessage&& carried) {
            const broker::CarriedMessage message = std::move(carried);
            const broker::MessageParts parts{
                ShortView::asserted(message.exchange),
                ShortView::asserted(message.routing_key),
                message.properties,
                message.body.size()};
            auto built = broker::MessageBuilder::build(pool_, parts, message.body);
            events_.on_delivery(channel, {tag, message.redelivered, std::move(built)});
        };
        events.on_return = [this, channel](const broker::CarriedMessage& message) {
            events_.on_return(channel, message);
        };
        events.on_confirm = [this, channel](std::uint64_t number, bool multiple, bool accepted) {
            events_.on_confirm(channel, multiple ? 1 : number, number, accepted);
        };
        events.on_cancel = [this, channel] { events_.on_cancel(channel); };
        events.on_closed = [this, channel](const broker::EndpointError& error) {
            on_closed(channel, error_of_reply(error.code, error.text));
        };
        endpoint_.listen(channel, std::move(events));
    }

    TransportEvents& events_;
    const Bytes address_;
    broker::MessagePool pool_;
    std::set<std::uint16_t> listening_;
    bool owes_writable_ = false;
    broker::AmqpEndpoint endpoint_;
};

class NetworkHost final : public Host {
public:
    NetworkHost(std::vector<broker::LinkUri> uris, Bytes name)
        : uris_(std::move(uris)), name_(std::move(name)) {}

    bool start(std::function<void()> on_gone) override {
        try {
            thread_ = named_thread("leveret client", [this, on_gone = std::move(on_gone)] {
                broker::run_guarded(*loop_, [](const lvt::Error&) {});
                on_gone();
            });
        } catch (const std::system_error&) {
            return false;
        }
        return true;
    }

    void stop() override {
        if (!thread_.joinable()) return;
        loop_->stop();
        thread_.join();
        // A delivery may keep the host alive, but should not keep its sockets open.
        context_.resolver.reset();
        loop_.reset();
    }

    broker::EventLoop& loop() override { return *loop_; }
    std::size_t address_count() const override { return uris_.size(); }

    std::unique_ptr<Transport> dial(std::size_t address, TransportEvents& events) override {
        return std::make_unique<NetworkTransport>(context_, uris_[address], name_, events);
    }

    /// The endpoint writes its output after each handler of the loop.
    void flush() override {}

private:
    const std::vector<broker::LinkUri> uris_;
    const Bytes name_;
    SystemClock clock_;
    std::unique_ptr<broker::EventLoop> loop_ = std::make_unique<broker::EventLoop>();
    broker::EndpointContext context_{*loop_, clock_};
    std::thread thread_;
};

}  // namespace

Result<std::unique_ptr<Host>> make_network_host(
    const std::vector<std::string>& urls, const leveret::ClientOptions& options) {
    if (urls.empty()) return invalid("there is no URL");
    if (options.user || options.password || options.vhost)
        return invalid("the user, password and virtual host belong into the URL");
    // A host that does not answer must leave time for the others.
    const auto share = static_cast<std::uint64_t>(options.timeout.count()) / urls.size();
    std::vector<broker::LinkUri> uris;
    for (const std::string& url : urls) {
        auto uri = broker::parse_link_uri(url);
        if (uri.has_error()) return invalid("invalid URL: " + uri.error().message);
        if (uri->local) return invalid("invalid URL: it has no host");
        if (!uri->warning.empty()) return invalid("invalid URL: its query has an unknown key");
        std::uint32_t& timeout = uri->url.connection_timeout_ms;
        timeout = static_cast<std::uint32_t>(std::min<std::uint64_t>(timeout, share));
        // Each reconnect reads these files, and the program may change its working directory.
        auto& tls = uri->url;
        for (Bytes* const file : {&tls.cacertfile, &tls.certfile, &tls.keyfile}) {
            std::error_code error;
            if (const auto path = std::filesystem::absolute(*file, error); !error) *file = path;
        }
        uris.push_back(std::move(*uri));
    }
    try {
        return std::unique_ptr<Host>(std::make_unique<NetworkHost>(std::move(uris), options.name));
    } catch (const std::runtime_error& failure) {
        return Error{fmt::format("cannot start a client: {}", failure.what())};
    }
}

}  // namespace lvt::api

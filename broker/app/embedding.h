// What leveret::Broker and test brokers share: the host's log, and the URLs for local clients.
#pragma once

#include "broker/app/application.h"
#include "leveret/broker.h"

#include <unistd.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace lvt::broker {

/// Passes the broker's log lines to the program that embeds it.
class HostLogSink final : public LogSink {
public:
    explicit HostLogSink(leveret::LogSink sink) : sink_(std::move(sink)) {}

    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel) const override { return static_cast<bool>(sink_); }

private:
    leveret::LogSink sink_;
};

/// Remembers the process that created it. A forked child has none of a broker's threads, and shares
/// its files and sockets with the parent, so it must neither stop nor destroy the broker.
class OwningProcess {
public:
    bool is_current() const { return ::getpid() == pid_; }
    template <class T>
    void abandon_in_child(std::unique_ptr<T>& object) const {
        // NOLINTNEXTLINE(bugprone-unused-return-value): the child leaves the object to its exit.
        if (!is_current()) static_cast<void>(object.release());
    }

private:
    pid_t pid_ = ::getpid();
};

/// Returns "HOST:PORT" for a client on this machine. A wildcard address becomes 127.0.0.1.
[[nodiscard]] std::string local_authority(const std::string& host, std::uint16_t port);

/// Returns the URL of the first AMQP listener with the default user and virtual host, or an empty
/// string if there is no listener.
[[nodiscard]] std::string local_amqp_url(const Application& application);

/// The application must outlive the call, but not the client.
leveret::Result<leveret::Client> connect_in_process(
    Application& application, const leveret::ClientOptions& options);

}  // namespace lvt::broker

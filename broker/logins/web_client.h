// WebClient sends occasional HTTP requests for a backend, such as those for an issuer's keys.
#pragma once

#include "broker/logins/worker_pool.h"
#include "cluster/outbound/client_tls.h"

#include <optional>
#include <string>

namespace lvt::broker {

struct WebRequest {
    std::string url;
    /// With this form-encoded body the method is POST, and otherwise GET.
    std::optional<std::string> form = {};
    Milliseconds timeout{15'000};
    Milliseconds connect_timeout{15'000};
    std::size_t answer_bytes_max = std::size_t{1024} * 1024;
    ClientTls tls = {};
    /// If it is set, it supplies the authorities of `tls`, which each connection would load again.
    std::shared_ptr<SharedTlsContext> authorities = nullptr;
};

struct WebAnswer {
    /// It is 0 if the server has not replied.
    long status = 0;
    std::string body = {};
    /// Unless it is empty, there is no usable response. It does not contain the URL.
    std::string error = {};
};

/// Sends requests one at a time, and keeps the connection between them. It uses no proxy, and
/// follows redirects only within the origin, because a request may contain a password.
class WebConnection : public BlockingClient {
public:
    /// The URL and the form of `options` are ignored.
    explicit WebConnection(const WebRequest& options);
    ~WebConnection() override;

    /// Blocks until the response is there. Only the URL, the form and the timeout are used.
    WebAnswer send(WebRequest request);
    void interrupt() override;

private:
    struct Curl;
    std::unique_ptr<Curl> curl_;
};

/// Only the loop's thread may use it.
class WebClient {
public:
    WebClient(EventLoop& loop, const Clock& clock);

    /// Calls `done` later on the loop's thread, unless the client is stopped before.
    void send(WebRequest request, std::function<void(WebAnswer)> done);
    void stop() { pool_.stop(); }

private:
    EventLoop& loop_;
    WorkerPool pool_;
};

}  // namespace lvt::broker

#include "cluster/discovery/dns_resolver.h"

#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <sys/time.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <list>
#include <tuple>

namespace lvt::discovery {
namespace {

constexpr int kRecordsMax = 1000;

struct DnsAnswer {
    bool done = false;
    int status = ARES_SUCCESS;
    std::string octets;
};

void take_answer(void* to, int status, int, unsigned char* octets, int size) {
    DnsAnswer& answer = *static_cast<DnsAnswer*>(to);
    answer.done = true;
    answer.status = status;
    if (octets && size > 0)
        answer.octets.assign(reinterpret_cast<const char*>(octets), static_cast<std::size_t>(size));
}

bool is_empty_answer(int status) { return status == ARES_ENOTFOUND || status == ARES_ENODATA; }

/// "4.3.2.1.in-addr.arpa" for 1.2.3.4, nibbles below ip6.arpa for IPv6; empty: it is no address.
std::string reverse_name(std::string_view address) {
    const std::string text{address};
    std::array<unsigned char, 16> octets{};
    std::string out;
    if (::inet_pton(AF_INET, text.c_str(), octets.data()) == 1) {
        for (int i = 3; i >= 0; --i) out += fmt::format("{}.", octets[static_cast<unsigned>(i)]);
        return out + "in-addr.arpa";
    }
    if (::inet_pton(AF_INET6, text.c_str(), octets.data()) != 1) return {};
    for (auto octet = octets.rbegin(); octet != octets.rend(); ++octet)
        out += fmt::format("{:x}.{:x}.", *octet & 15, *octet >> 4);
    return out + "ip6.arpa";
}

/// Lets Asio watch a socket that c-ares owns.
class BorrowedSocket {
public:
    using Descriptor = boost::asio::posix::stream_descriptor;

    /// Throws if Asio has no descriptors or memory left.
    BorrowedSocket(boost::asio::io_context& context, ares_socket_t socket)
        : descriptor_(context, socket) {}
    BorrowedSocket(const BorrowedSocket&) = delete;
    BorrowedSocket& operator=(const BorrowedSocket&) = delete;
    ~BorrowedSocket() { descriptor_.release(); }

    /// Stores the socket in `ready` when it becomes ready.
    void wait(Descriptor::wait_type type, ares_socket_t& ready) {
        descriptor_.async_wait(
            type,
            [&ready, socket = descriptor_.native_handle()](const boost::system::error_code& error) {
                if (error != boost::asio::error::operation_aborted) ready = socket;
            });
    }

private:
    Descriptor descriptor_;
};

}  // namespace

struct DnsResolver::State {
    DnsOptions options;
    ares_channel channel = nullptr;
    boost::asio::io_context context;
    /// Keeps the context waiting for a timeout even when c-ares has no socket open.
    boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{
        context.get_executor()};
    std::atomic<bool> cancelled = false;

    ~State() {
        if (channel) ares_destroy(channel);
    }

    DiscoveryResult<void> open() {
        if (channel) ares_destroy(std::exchange(channel, nullptr));
        ares_options wanted{};
        wanted.timeout = static_cast<int>(options.timeout.count());
        wanted.tries = options.tries;
        char lookups[] = "b";  // servers alone, not /etc/hosts
        wanted.lookups = lookups;
        const int made = ares_init_options(
            &channel, &wanted, ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS);
        if (made != ARES_SUCCESS) {
            channel = nullptr;
            return transient(fmt::format("dns: c-ares: {}", ares_strerror(made)));
        }
        const std::string servers = fmt::format("{}", fmt::join(options.servers, ","));
        if (!servers.empty() &&
            ares_set_servers_ports_csv(channel, servers.c_str()) != ARES_SUCCESS)
            return permanent(fmt::format("dns: '{}' is no list of servers", servers));
        return {};
    }

    DiscoveryResult<DnsAnswer> ask(const std::string& name, int type, std::string_view kind) {
        static const DiscoveryError kCancelled{Failure::cancelled, "cancelled"};
        // Each query gets a new channel, because one of c-ares 1.31 or later caches answers. The
        // option against that is unknown to a program that was built with an earlier version.
        if (DiscoveryResult<void> opened = open(); opened.has_error())
            return std::move(opened).error();
        DnsAnswer answer;
        ares_query(channel, name.c_str(), ns_c_in, type, take_answer, &answer);
        try {
            while (!answer.done && !cancelled) turn();
        } catch (const boost::system::system_error& failure) {
            context.poll();
            ares_cancel(channel);
            return transient(fmt::format("dns: {}", failure.what()));
        }
        if (!answer.done) {
            ares_cancel(channel);
            return kCancelled;
        }
        if (answer.status == ARES_SUCCESS || is_empty_answer(answer.status)) return answer;
        std::string message =
            fmt::format("dns: {} records of {}: {}", kind, name, ares_strerror(answer.status));
        if (answer.status == ARES_EBADNAME || answer.status == ARES_EBADSTR)
            return permanent(std::move(message));
        return transient(std::move(message));
    }

    /// Waits for a socket of c-ares, its next timeout or cancel(), and lets c-ares continue.
    void turn() {
        std::array<ares_socket_t, ARES_GETSOCK_MAXNUM> sockets{};
        const int wanted = ares_getsock(channel, sockets.data(), ARES_GETSOCK_MAXNUM);
        ares_socket_t readable = ARES_SOCKET_BAD;
        ares_socket_t writable = ARES_SOCKET_BAD;
        std::list<BorrowedSocket> watched;
        for (int i = 0; i < ARES_GETSOCK_MAXNUM; ++i) {
            const bool reads = ARES_GETSOCK_READABLE(wanted, i) != 0;
            const bool writes = ARES_GETSOCK_WRITABLE(wanted, i) != 0;
            if (!reads && !writes) continue;
            BorrowedSocket& socket =
                watched.emplace_back(context, sockets[static_cast<unsigned>(i)]);
            if (reads) socket.wait(BorrowedSocket::Descriptor::wait_read, readable);
            if (writes) socket.wait(BorrowedSocket::Descriptor::wait_write, writable);
        }
        timeval longest{1, 0};
        timeval next{};
        const timeval* const left = ares_timeout(channel, &longest, &next);
        context.run_one_for(Milliseconds(left->tv_sec * 1000 + left->tv_usec / 1000 + 1));
        // The other waits end here, because c-ares may close their sockets.
        watched.clear();
        context.poll();
        ares_process_fd(channel, readable, writable);
    }
};

DnsResolver::DnsResolver(std::unique_ptr<State> state) : state_(std::move(state)) {}
DnsResolver::~DnsResolver() = default;

DiscoveryResult<std::unique_ptr<DnsResolver>> DnsResolver::make(DnsOptions options) {
    static const int kLoaded = ares_library_init(ARES_LIB_INIT_ALL);
    if (kLoaded != ARES_SUCCESS) return permanent("dns: c-ares cannot be initialised");
    auto state = std::make_unique<State>();
    state->options = std::move(options);
    DiscoveryResult<void> opened = state->open();
    if (opened.has_error()) return std::move(opened).error();
    return std::unique_ptr<DnsResolver>{new DnsResolver{std::move(state)}};
}

DiscoveryResult<std::vector<std::string>> DnsResolver::addresses(std::string_view name, bool v6) {
    DiscoveryResult<DnsAnswer> answer =
        state_->ask(std::string{name}, v6 ? ns_t_aaaa : ns_t_a, v6 ? "AAAA" : "A");
    if (answer.has_error()) return std::move(answer).error();
    std::vector<std::string> out;
    if (is_empty_answer(answer->status)) return out;
    hostent* host = nullptr;
    const auto* const octets = reinterpret_cast<const unsigned char*>(answer->octets.data());
    const int size = static_cast<int>(answer->octets.size());
    const int parsed = v6 ? ares_parse_aaaa_reply(octets, size, &host, nullptr, nullptr)
                          : ares_parse_a_reply(octets, size, &host, nullptr, nullptr);
    if (is_empty_answer(parsed)) return out;
    if (parsed != ARES_SUCCESS)
        return transient(fmt::format("dns: {}: {}", name, ares_strerror(parsed)));
    for (int i = 0; host->h_addr_list[i] && i < kRecordsMax; ++i) {
        std::array<char, INET6_ADDRSTRLEN> text{};
        ::inet_ntop(v6 ? AF_INET6 : AF_INET, host->h_addr_list[i], text.data(), text.size());
        out.emplace_back(text.data());
    }
    ares_free_hostent(host);
    return out;
}

DiscoveryResult<std::vector<std::string>> DnsResolver::names(std::string_view address) {
    const std::string reverse = reverse_name(address);
    if (reverse.empty()) return permanent(fmt::format("dns: {} is no address", address));
    DiscoveryResult<DnsAnswer> answer = state_->ask(reverse, ns_t_ptr, "PTR");
    if (answer.has_error()) return std::move(answer).error();
    std::vector<std::string> out;
    if (is_empty_answer(answer->status)) return out;
    hostent* host = nullptr;
    const int parsed = ares_parse_ptr_reply(
        reinterpret_cast<const unsigned char*>(answer->octets.data()),
        static_cast<int>(answer->octets.size()),
        nullptr,
        0,
        AF_INET,
        &host);
    if (is_empty_answer(parsed)) return out;
    if (parsed != ARES_SUCCESS)
        return transient(fmt::format("dns: {}: {}", reverse, ares_strerror(parsed)));
    for (int i = 0; host->h_aliases[i] && i < kRecordsMax; ++i)
        out.emplace_back(host->h_aliases[i]);
    if (out.empty() && host->h_name) out.emplace_back(host->h_name);
    ares_free_hostent(host);
    return out;
}

DiscoveryResult<std::vector<DnsService>> DnsResolver::services(std::string_view name) {
    DiscoveryResult<DnsAnswer> answer = state_->ask(std::string{name}, ns_t_srv, "SRV");
    if (answer.has_error()) return std::move(answer).error();
    std::vector<DnsService> out;
    if (is_empty_answer(answer->status)) return out;
    ares_srv_reply* first = nullptr;
    const int parsed = ares_parse_srv_reply(
        reinterpret_cast<const unsigned char*>(answer->octets.data()),
        static_cast<int>(answer->octets.size()),
        &first);
    if (is_empty_answer(parsed)) return out;
    if (parsed != ARES_SUCCESS)
        return transient(fmt::format("dns: {}: {}", name, ares_strerror(parsed)));
    for (const ares_srv_reply* one = first; one; one = one->next)
        out.push_back({one->priority, one->weight, one->port, one->host});
    ares_free_data(first);
    std::ranges::sort(out, {}, [](const DnsService& one) {
        return std::tie(one.priority, one.target, one.port);
    });
    return out;
}

void DnsResolver::cancel() {
    state_->cancelled = true;
    boost::asio::post(state_->context, [] {});
}

}  // namespace lvt::discovery

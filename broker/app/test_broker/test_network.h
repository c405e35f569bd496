// TestNetwork chooses the ports of a test broker, and the host that its URLs name.
#pragma once

#include "broker/app/test_broker/reserved_port.h"
#include "broker/app/test_broker/test_settings.h"

#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

class TestNetwork {
public:
    /// All listeners for clients use the numeric address `host`.
    TestNetwork(std::string host, const TestSettings& settings)
        : host_(std::move(host)), public_host_(settings.public_host), range_(settings.ports) {}

    const std::string& host() const { return host_; }
    /// Returns the name or address by which clients reach the listeners.
    const std::string& public_host() const { return public_host_.empty() ? host_ : public_host_; }
    /// Replaces the host in a URL that local_authority() has made for a listener.
    std::string public_url(std::string url) const;
    /// For port 0, it chooses a free port of the range. No other test broker gets that port while
    /// this object lives.
    [[nodiscard]] Result<ReservedPort> reserve(const ListenAddress& address);

private:
    std::string host_;
    std::string public_host_;
    TestPortRange range_;
    std::vector<OwnedFd> claims_;
};

}  // namespace lvt::broker

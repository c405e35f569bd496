#include "broker/config/network.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cstring>

namespace lvt::broker {

std::optional<AddressOctets> address_octets(const std::string& address) {
    AddressOctets octets{};
    octets[10] = octets[11] = 0xff;
    if (inet_pton(AF_INET, address.c_str(), octets.data() + 12) == 1) return octets;
    if (inet_pton(AF_INET6, address.c_str(), octets.data()) == 1) return octets;
    return std::nullopt;
}

bool Network::contains(const AddressOctets& octets) const {
    const std::size_t whole = prefix_bits / 8;
    if (!std::equal(octets.begin(), octets.begin() + whole, address.begin())) return false;
    const unsigned rest = prefix_bits % 8;
    return rest == 0 || ((octets[whole] ^ address[whole]) >> (8 - rest)) == 0;
}

bool is_in(const std::vector<Network>& networks, const std::string& address) {
    const std::optional<AddressOctets> octets = address_octets(address);
    return octets && std::any_of(networks.begin(), networks.end(), [&](const Network& one) {
               return one.contains(*octets);
           });
}

}  // namespace lvt::broker

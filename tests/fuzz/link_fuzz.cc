// Reads the input as a link's URI, as a shovel's parameter and as another node's statuses.
#include "broker/links/runtime/link_status.h"
#include "broker/links/shovel/shovel_settings.h"
#include "protocol/base/assert.h"
#include "tests/fuzz/pieces.h"

#include <boost/json/parse.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvt;
    using namespace lvt::broker;
    const ByteView input = as_view(data, size);
    if (const Result<LinkUri> uri = parse_link_uri(input); uri.has_value()) {
        ASSERT(uri->shown.find('@') == Bytes::npos);
    }
    boost::system::error_code error;
    const ShovelSettings shovel =
        read_shovel_settings(boost::json::parse(input, error), "s", false);
    if (shovel.check.fault.empty() && shovel.check.unsupported.empty()) {
        ASSERT(!shovel.source.uris.empty() && !shovel.destination.uris.empty());
        ASSERT(shovel.source.queue.has_value() != shovel.source.exchange.has_value());
    }
    const Bytes statuses = encode_link_statuses(decode_link_statuses(input));
    ASSERT(encode_link_statuses(decode_link_statuses(statuses)) == statuses);
    return 0;
}

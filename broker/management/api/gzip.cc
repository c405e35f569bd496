#include "broker/management/api/gzip.h"

#include "protocol/base/text.h"

#include <zlib.h>

#include <algorithm>

namespace lvt::broker {

namespace {

/// Shorter bodies fit into one packet anyway.
constexpr std::size_t kWorthIt = 1024;
/// This level is twice as fast as zlib's default of 6, and its output is a tenth longer.
constexpr int kLevel = 3;
/// This argument of deflateInit2 selects a window of 32 KiB, with gzip's header and checksum.
constexpr int kGzipWindow = 15 + 16;
constexpr int kMemoryLevel = 8;

/// Returns whether the weight is zero, as in "q=0" or "q=0.000".
bool is_refused(std::string_view parameters) {
    const std::string_view weight = trimmed(parameters);
    return weight.starts_with("q=0") && weight.find_first_not_of("0.", 2) == std::string_view::npos;
}

}  // namespace

bool accepts_gzip(const http::Request& request) {
    std::string_view codings = request.header("accept-encoding");
    while (!codings.empty()) {
        const std::string_view one = codings.substr(0, codings.find(','));
        codings.remove_prefix(std::min(one.size() + 1, codings.size()));
        const std::size_t end = std::min(one.find(';'), one.size());
        if (!equal_ignoring_case(trimmed(one.substr(0, end)), "gzip")) continue;
        return !is_refused(one.substr(std::min(end + 1, one.size())));
    }
    return false;
}

void pack(http::Response& response) {
    const bool packed = std::ranges::any_of(response.headers, [](const auto& header) {
        return equal_ignoring_case(header.first, "content-encoding");
    });
    if (packed || response.more || response.body.size() < kWorthIt) return;
    z_stream stream{};
    if (deflateInit2(&stream, kLevel, Z_DEFLATED, kGzipWindow, kMemoryLevel, Z_DEFAULT_STRATEGY) !=
        Z_OK)
        return;
    std::string out(deflateBound(&stream, response.body.size()), '\0');
    stream.next_in = reinterpret_cast<Bytef*>(response.body.data());
    stream.avail_in = static_cast<uInt>(response.body.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    const bool done = deflate(&stream, Z_FINISH) == Z_STREAM_END;
    out.resize(stream.total_out);
    deflateEnd(&stream);
    if (!done) return;
    out.shrink_to_fit();
    response.body = std::move(out);
    response.headers.emplace_back("content-encoding", "gzip");
}

}  // namespace lvt::broker

// The STOMP decoder finds the same frames however its input is cut. A session that gets the input
// sends only well-formed frames, and comes to its end.
#include "tests/fuzz/stomp_driver.h"

namespace lvt::broker {
namespace {

/// Returns a description of all frames before the first error.
Bytes decode_stomp(ByteView stream, std::uint8_t cut, bool is_1_0) {
    stomp::FrameDecoder decoder;
    Bytes found;
    bool has_failed = false;
    for_each_piece(stream, cut, [&](ByteView piece) {
        while (!piece.empty() && !has_failed) {
            const auto step = decoder.next(piece, {2'000, 5'000, is_1_0});
            has_failed = step.has_error();
            if (has_failed || *step != stomp::FrameDecoder::Step::frame) continue;
            const stomp::Frame& frame = decoder.frame();
            found.append(frame.command).append("\n");
            for (const auto& [name, value] : frame.headers)
                stomp::append_header(found, name, value);
            found.append(frame.body);
            decoder.release();
        }
    });
    return found;
}

}  // namespace
}  // namespace lvt::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvt;
    const auto [cut, stream] = pieced_input(as_view(data, size));
    for (const bool is_1_0 : {false, true})
        ASSERT(
            broker::decode_stomp(stream, 0, is_1_0) == broker::decode_stomp(stream, cut, is_1_0));
    broker::StompDriver driver(false);
    driver.feed(stream, cut);
    broker::check_stomp_output(driver.finish());
    return 0;
}

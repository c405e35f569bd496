// STOMP over WebSocket gets the input twice: as its upgrade request, and after a valid upgrade.
// Each message that it sends is one STOMP frame, text is UTF-8, and the session comes to its end.
#include "protocol/base/utf8.h"
#include "protocol/websocket/frames.h"
#include "tests/fuzz/stomp_driver.h"

namespace lvt::broker {
namespace {

void check_websocket_output(ByteView output) {
    using websocket::Opcode;
    if (!output.starts_with("HTTP/1.1 101 ")) return;
    output.remove_prefix(output.find("\r\n\r\n") + 4);
    while (!output.empty()) {
        const auto opcode = static_cast<Opcode>(output.at(0) & 0x0f);
        const auto length = static_cast<std::uint8_t>(output.at(1));
        const std::size_t length_bytes = length < 126 ? 0 : length == 126 ? 2 : 8;
        std::size_t size = length < 126 ? length : 0;
        for (const char byte : output.substr(2, length_bytes))
            size = size << 8 | static_cast<std::uint8_t>(byte);
        const ByteView payload = output.substr(2 + length_bytes, size);
        ASSERT(payload.size() == size);
        output.remove_prefix(2 + length_bytes + size);
        if (opcode == Opcode::close) ASSERT(output.empty());
        if (opcode == Opcode::text) ASSERT(is_utf8(payload));
        if (opcode >= Opcode::close) continue;
        ASSERT(stomp::first_frame_size(payload) == size);
        check_stomp_output(payload);
    }
}

}  // namespace
}  // namespace lvt::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace lvt;
    const auto [cut, stream] = pieced_input(as_view(data, size));
    for (const ByteView prefix : {ByteView(), broker::kValidUpgrade}) {
        broker::StompDriver driver(true);
        driver.feed(prefix, 0);
        driver.feed(stream, cut);
        broker::check_websocket_output(driver.finish());
    }
    return 0;
}

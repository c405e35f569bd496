// Checks all bytes of a string at once.
#pragma once

#include "protocol/base/bytes.h"

namespace lvt::sqs {

/// Works like std::all_of, but never stops early, so that the compiler can vectorise the loop.
/// `accepts(unsigned char)` should consist of comparisons only.
template <class Accepts>
[[nodiscard]] bool all_bytes(ByteView text, Accepts accepts) {
    unsigned char rejected = 0;
    for (const char c : text) rejected |= !accepts(static_cast<unsigned char>(c));
    return rejected == 0;
}

}  // namespace lvt::sqs

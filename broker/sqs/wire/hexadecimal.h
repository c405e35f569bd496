// Formats bytes and numbers as lower-case hexadecimal digits, and as UUIDs.
#pragma once

#include "protocol/base/byte_reader.h"
#include "protocol/base/bytes.h"

#include <array>
#include <cstdint>

namespace lvt::sqs {

/// A string of a fixed size, which needs no allocation.
template <std::size_t Size>
struct FixedText {
    std::array<char, Size> characters{};

    operator ByteView() const { return {characters.data(), Size}; }
};

/// Writes two digits per byte to `out`.
void write_hexadecimal(ByteView bytes, char* out);
[[nodiscard]] Bytes hexadecimal(ByteView bytes);

/// Returns 16 digits for each word.
template <std::size_t Count>
[[nodiscard]] FixedText<16 * Count> hexadecimal_words(const std::uint64_t (&words)[Count]) {
    FixedText<8 * Count> bytes;
    for (std::size_t i = 0; i < Count; ++i) store_big_endian(&bytes.characters[8 * i], words[i]);
    FixedText<16 * Count> out;
    write_hexadecimal(bytes, out.characters.data());
    return out;
}

using Uuid = FixedText<36>;
/// Formats random bits as a UUID (RFC 4122, 4.4).
[[nodiscard]] Uuid uuid_of(const std::array<std::uint64_t, 2>& bits);
/// Accepts every version, and digits in either case.
[[nodiscard]] bool is_uuid(ByteView text);

}  // namespace lvt::sqs

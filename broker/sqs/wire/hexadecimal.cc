#include "broker/sqs/wire/hexadecimal.h"

#include <algorithm>

namespace lvt::sqs {

void write_hexadecimal(ByteView bytes, char* out) {
    // The compiler vectorises arithmetic, but not the lookup in a table.
    const auto digit = [](unsigned char value) {
        return static_cast<char>(value + (value < 10 ? '0' : 'a' - 10));
    };
    for (const char c : bytes) {
        const auto byte = static_cast<unsigned char>(c);
        *out++ = digit(byte >> 4);
        *out++ = digit(byte & 15);
    }
}

Bytes hexadecimal(ByteView bytes) {
    Bytes out(2 * bytes.size(), '\0');
    write_hexadecimal(bytes, out.data());
    return out;
}

Uuid uuid_of(const std::array<std::uint64_t, 2>& bits) {
    constexpr std::uint64_t version_mask = 0xf000;
    constexpr std::uint64_t version_4 = 0x4000;
    constexpr std::uint64_t variant_bit = std::uint64_t{1} << 63;
    const auto digits = hexadecimal_words(
        {(bits[0] & ~version_mask) | version_4, (bits[1] & ~(variant_bit >> 1)) | variant_bit});
    Uuid out;
    const char* from = digits.characters.data();
    char* to = out.characters.data();
    for (const int group : {8, 4, 4, 4}) {
        to = std::copy_n(from, group, to);
        *to++ = '-';
        from += group;
    }
    std::copy_n(from, 12, to);
    return out;
}

bool is_uuid(ByteView text) {
    constexpr ByteView form = "00000000-0000-0000-0000-000000000000";
    if (text.size() != form.size()) return false;
    Uuid shape;
    std::ranges::transform(text, shape.characters.begin(), [](char c) {
        const bool is_digit = static_cast<unsigned char>(c - '0') < 10;
        const bool is_letter = static_cast<unsigned char>((c | ('a' - 'A')) - 'a') < 6;
        return (is_digit | is_letter) ? '0' : c;
    });
    return ByteView(shape) == form;
}

}  // namespace lvt::sqs

#include "broker/sqs/wire/digest.h"

#include "protocol/base/assert.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace lvt::sqs {

namespace {

Bytes digest_of(ByteView octets, const EVP_MD* kind) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    // The system's policy may forbid MD5: clients that check it then say so.
    if (!EVP_Digest(octets.data(), octets.size(), digest, &size, kind, nullptr)) return {};
    return hexadecimal({reinterpret_cast<const char*>(digest), size});
}

void append_sized(Bytes& out, ByteView octets) {
    constexpr int octet_bits = 8;
    for (int shift = 3 * octet_bits; shift >= 0; shift -= octet_bits)
        out.push_back(static_cast<char>(octets.size() >> shift));
    out += octets;
}

}  // namespace

Bytes hexadecimal(ByteView octets) {
    constexpr char hex_digits[] = "0123456789abcdef";
    Bytes out;
    out.reserve(2 * octets.size());
    for (const char c : octets) {
        const auto octet = static_cast<unsigned char>(c);
        out += hex_digits[octet >> 4];
        out += hex_digits[octet & 15];
    }
    return out;
}

Bytes md5_of(ByteView octets) { return digest_of(octets, EVP_md5()); }

Bytes md5_of(const std::vector<MessageAttribute>& attributes) {
    if (attributes.empty()) return {};
    Bytes text;
    for (const MessageAttribute& one : attributes) {
        append_sized(text, one.name);
        append_sized(text, one.type);
        text.push_back(one.is_binary() ? '\2' : '\1');
        append_sized(text, one.value);
    }
    return md5_of(text);
}

Bytes sha256_of(ByteView octets) { return digest_of(octets, EVP_sha256()); }

Bytes hmac_sha256(ByteView key, ByteView octets) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    const unsigned char* const made = HMAC(
        EVP_sha256(),
        key.data(),
        static_cast<int>(key.size()),
        reinterpret_cast<const unsigned char*>(octets.data()),
        octets.size(),
        digest,
        &size);
    ASSERT(made);
    return {reinterpret_cast<const char*>(digest), size};
}

}  // namespace lvt::sqs

#include "broker/sqs/wire/digest.h"

#include "broker/sqs/wire/hexadecimal.h"
#include "protocol/base/assert.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

namespace lvt::sqs {

namespace {

Bytes digest_of(ByteView bytes, const EVP_MD* kind) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    // The system's policy may forbid MD5. Clients that check the digest then report a mismatch.
    if (!kind || !EVP_Digest(bytes.data(), bytes.size(), digest, &size, kind, nullptr)) return {};
    return hexadecimal({reinterpret_cast<const char*>(digest), size});
}

void append_sized(Bytes& out, ByteView bytes) {
    constexpr int byte_bits = 8;
    for (int shift = 3 * byte_bits; shift >= 0; shift -= byte_bits)
        out.push_back(static_cast<char>(bytes.size() >> shift));
    out += bytes;
}

}  // namespace

Bytes md5_of(ByteView bytes) {
    // Looking the algorithm up costs more than the digest of a short message.
    static const EVP_MD* const md5 = EVP_MD_fetch(nullptr, "MD5", nullptr);
    return digest_of(bytes, md5);
}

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

Bytes sha256_of(ByteView bytes) {
    static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    return digest_of(bytes, sha256);
}

Bytes hmac_sha256(ByteView key, ByteView bytes) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    const unsigned char* const made = HMAC(
        EVP_sha256(),
        key.data(),
        static_cast<int>(key.size()),
        reinterpret_cast<const unsigned char*>(bytes.data()),
        bytes.size(),
        digest,
        &size);
    ASSERT(made);
    return {reinterpret_cast<const char*>(digest), size};
}

}  // namespace lvt::sqs

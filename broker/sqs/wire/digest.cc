#include "broker/sqs/wire/digest.h"

#include "broker/sqs/wire/hexadecimal.h"
#include "protocol/base/assert.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>

#include <memory>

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

Bytes chained_hmac_sha256(ByteView key, const std::vector<ByteView>& parts) {
    // The parts share one context, because its setup costs more than the HMAC of a short string.
    static EVP_MAC* const hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    ASSERT(hmac);
    const std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> context(
        EVP_MAC_CTX_new(hmac), EVP_MAC_CTX_free);
    char name[] = "SHA256";
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name, 0),
        OSSL_PARAM_construct_end()};
    const bool is_ready = context && EVP_MAC_CTX_set_params(context.get(), parameters);
    ASSERT(is_ready);
    const auto data_of = [](ByteView bytes) {
        return reinterpret_cast<const unsigned char*>(bytes.data());
    };
    unsigned char digest[EVP_MAX_MD_SIZE];
    for (const ByteView part : parts) {
        std::size_t size = 0;
        const bool is_made = EVP_MAC_init(context.get(), data_of(key), key.size(), nullptr) &&
                             EVP_MAC_update(context.get(), data_of(part), part.size()) &&
                             EVP_MAC_final(context.get(), digest, &size, sizeof digest);
        ASSERT(is_made);
        key = {reinterpret_cast<const char*>(digest), size};
    }
    return Bytes(key);
}

}  // namespace lvt::sqs

#include "broker/auth/password_hash.h"

#include "protocol/base/assert.h"
#include "protocol/base/base64.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <array>

namespace lvt::broker {

namespace {

constexpr std::size_t kSaltBytesMax = 16;
/// A hash does not record these two, so they are frozen.
constexpr int kPbkdf2Rounds = 600'000;
constexpr int kPbkdf2KeyBytes = 32;

using Digest = std::array<unsigned char, EVP_MAX_MD_SIZE>;

const unsigned char* octets(ByteView bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

/// False where `kind` is null: the system's policy forbids it, as it may MD5.
bool digest_by(const EVP_MD* kind, ByteView salt, ByteView password, Digest& digest) {
    const Bytes input = Bytes(salt) + Bytes(password);
    return kind && EVP_Digest(input.data(), input.size(), digest.data(), nullptr, kind, nullptr);
}

// Looked up once: OpenSSL takes longer to find a digest than to make one.
bool sha256(ByteView salt, ByteView password, Digest& digest) {
    static const EVP_MD* const kind = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    return digest_by(kind, salt, password, digest);
}
bool sha512(ByteView salt, ByteView password, Digest& digest) {
    static const EVP_MD* const kind = EVP_MD_fetch(nullptr, "SHA512", nullptr);
    return digest_by(kind, salt, password, digest);
}
bool md5(ByteView salt, ByteView password, Digest& digest) {
    static const EVP_MD* const kind = EVP_MD_fetch(nullptr, "MD5", nullptr);
    return digest_by(kind, salt, password, digest);
}
bool pbkdf2(ByteView salt, ByteView password, Digest& digest) {
    return PKCS5_PBKDF2_HMAC(
               password.data(),
               static_cast<int>(password.size()),
               octets(salt),
               static_cast<int>(salt.size()),
               kPbkdf2Rounds,
               EVP_sha256(),
               kPbkdf2KeyBytes,
               digest.data()) == 1;
}

struct Algorithm {
    ByteView name;
    bool (*digest)(ByteView salt, ByteView password, Digest& digest);
    std::size_t digest_bytes;
    std::size_t salt_bytes = 4;

    std::size_t hash_bytes() const { return salt_bytes + digest_bytes; }
    std::size_t encoded_bytes() const { return (hash_bytes() + 2) / 3 * 4; }
};
/// The rows are in the order of PasswordHashing.
constexpr Algorithm kAlgorithms[] = {
    {"rabbit_password_hashing_sha256", sha256, 32},
    {"rabbit_password_hashing_sha512", sha512, 64},
    {"rabbit_password_hashing_md5", md5, 16},
    {"rabbit_password_hashing_pbkdf2_sha256", pbkdf2, kPbkdf2KeyBytes, kSaltBytesMax},
};

/// Null where no algorithm makes hashes of that length.
const Algorithm* find_algorithm(ByteView hash) {
    for (const Algorithm& algorithm : kAlgorithms) {
        if (hash.size() == algorithm.encoded_bytes()) return &algorithm;
    }
    return nullptr;
}

const Algorithm& algorithm_for(PasswordHashing hashing) {
    return kAlgorithms[static_cast<std::size_t>(hashing)];
}

}  // namespace

Bytes new_salt(PasswordHashing hashing, Random& random) {
    return random.bytes(algorithm_for(hashing).salt_bytes);
}

Bytes hash_password(ByteView password, ByteView salt, PasswordHashing hashing) {
    const Algorithm& algorithm = algorithm_for(hashing);
    ASSERT(salt.size() == algorithm.salt_bytes);
    if (password.empty()) return {};
    Digest digest{};
    if (!algorithm.digest(salt, password, digest)) return {};
    const ByteView made(reinterpret_cast<const char*>(digest.data()), algorithm.digest_bytes);
    return base64_encoded(Bytes(salt).append(made));
}

Bytes hash_password(ByteView password, Random& random, PasswordHashing hashing) {
    return hash_password(password, new_salt(hashing, random), hashing);
}

bool verify_password(ByteView password, ByteView hash) {
    const Bytes nobody(kAlgorithms[0].encoded_bytes(), 'A');
    const Algorithm* algorithm = find_algorithm(hash);
    // Hashes of the empty password are in the data of earlier versions and of RabbitMQ.
    bool possible = algorithm != nullptr && !password.empty();
    if (!algorithm) {
        hash = nobody;
        algorithm = &kAlgorithms[0];
    }
    unsigned char decoded[(kSaltBytesMax + EVP_MAX_MD_SIZE + 2) / 3 * 3] = {};
    if (EVP_DecodeBlock(decoded, octets(hash), static_cast<int>(hash.size())) < 0) possible = false;
    const ByteView salt(reinterpret_cast<const char*>(decoded), algorithm->salt_bytes);
    Digest expected{};
    // Nobody gets in with a hash that the system forbids.
    const bool equal =
        algorithm->digest(salt, password, expected) &&
        CRYPTO_memcmp(expected.data(), decoded + salt.size(), algorithm->digest_bytes) == 0;
    return possible && equal;
}

PasswordHashing hashing_of(ByteView hash) {
    const Algorithm* const algorithm = find_algorithm(hash);
    return algorithm ? static_cast<PasswordHashing>(algorithm - std::begin(kAlgorithms))
                     : PasswordHashing::sha256;
}

ByteView hashing_algorithm(ByteView hash) { return algorithm_for(hashing_of(hash)).name; }

bool is_password_hash(ByteView hash, ByteView algorithm) {
    const Algorithm* const found = find_algorithm(hash);
    return found && (algorithm.empty() || algorithm == found->name);
}

}  // namespace lvt::broker

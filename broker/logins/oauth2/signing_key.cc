#include "broker/logins/oauth2/signing_key.h"

#include "broker/logins/oauth2/jwt.h"
#include "protocol/base/base64.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/decoder.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>

namespace lvt::broker {
namespace {

/// RFC 7518 requires the minimum. The maximum bounds the time of a verification.
constexpr int kRsaBitsMin = 2048;
constexpr int kRsaBitsMax = 8192;
constexpr std::size_t kKeySetSizeMax = 256;

enum class Scheme { hmac, pkcs1, pss, ecdsa, eddsa };

struct SignatureAlgorithm {
    ByteView name;
    Scheme scheme;
    const char* digest;
    /// These are the curve's names in a JSON web key and in OpenSSL, and the size of a coordinate.
    ByteView curve = {};
    const char* group = nullptr;
    std::size_t coordinate_bytes = 0;
};

constexpr SignatureAlgorithm kSignatureAlgorithms[] = {
    {"RS256", Scheme::pkcs1, "SHA256"},
    {"RS384", Scheme::pkcs1, "SHA384"},
    {"RS512", Scheme::pkcs1, "SHA512"},
    {"PS256", Scheme::pss, "SHA256"},
    {"PS384", Scheme::pss, "SHA384"},
    {"PS512", Scheme::pss, "SHA512"},
    {"ES256", Scheme::ecdsa, "SHA256", "P-256", "prime256v1", 32},
    {"ES384", Scheme::ecdsa, "SHA384", "P-384", "secp384r1", 48},
    {"ES512", Scheme::ecdsa, "SHA512", "P-521", "secp521r1", 66},
    {"EdDSA", Scheme::eddsa, nullptr},
    {"HS256", Scheme::hmac, "SHA256"},
    {"HS384", Scheme::hmac, "SHA384"},
    {"HS512", Scheme::hmac, "SHA512"},
};

template <auto kFree>
struct CryptoFree {
    template <class T>
    void operator()(T* object) const {
        kFree(object);
    }
};
template <class T, auto kFree>
using CryptoPtr = std::unique_ptr<T, CryptoFree<kFree>>;
using PublicKey = CryptoPtr<EVP_PKEY, EVP_PKEY_free>;
using BigNumber = CryptoPtr<BIGNUM, BN_free>;
using KeyParameters = CryptoPtr<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free>;

/// TLS connections on the same thread must not find the errors that a bad token has left.
struct ClearsSslErrors {
    ~ClearsSslErrors() { ERR_clear_error(); }
};

Error unusable_key(std::string why) { return {ErrorKind::invalid, std::move(why)}; }

const unsigned char* unsigned_bytes(ByteView text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}

BigNumber big_number(ByteView bytes) {
    return BigNumber(BN_bin2bn(unsigned_bytes(bytes), static_cast<int>(bytes.size()), nullptr));
}

/// Returns an empty string if the field is missing or malformed.
Bytes binary_field(const boost::json::object& jwk, ByteView name) {
    return base64url_decoded(string_field(jwk, name)).value_or("");
}

PublicKey key_from_parameters(const char* type, const KeyParameters& builder) {
    const CryptoPtr<OSSL_PARAM, OSSL_PARAM_free> parameters(OSSL_PARAM_BLD_to_param(builder.get()));
    const CryptoPtr<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
        EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
    EVP_PKEY* key = nullptr;
    if (!parameters || !context || EVP_PKEY_fromdata_init(context.get()) != 1 ||
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1)
        return nullptr;
    return PublicKey(key);
}

PublicKey rsa_key(const boost::json::object& jwk) {
    const BigNumber modulus = big_number(binary_field(jwk, "n"));
    const BigNumber exponent = big_number(binary_field(jwk, "e"));
    const KeyParameters builder(OSSL_PARAM_BLD_new());
    // With the exponent 1, anyone could make a signature.
    if (!modulus || !exponent || !builder || BN_num_bits(exponent.get()) < 2 ||
        BN_num_bits(exponent.get()) > 64 ||
        OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get()) != 1 ||
        OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get()) != 1)
        return nullptr;
    return key_from_parameters("RSA", builder);
}

PublicKey elliptic_key(const boost::json::object& jwk) {
    const std::string curve = string_field(jwk, "crv");
    const auto* const algorithm =
        std::ranges::find(kSignatureAlgorithms, curve, &SignatureAlgorithm::curve);
    if (curve.empty() || algorithm == std::end(kSignatureAlgorithms)) return nullptr;
    Bytes point = "\x04";
    for (const ByteView name : {"x", "y"}) {
        const Bytes coordinate = binary_field(jwk, name);
        if (coordinate.size() > algorithm->coordinate_bytes) return nullptr;
        // Some providers omit leading zeros.
        point.append(algorithm->coordinate_bytes - coordinate.size(), '\0').append(coordinate);
    }
    const KeyParameters builder(OSSL_PARAM_BLD_new());
    if (!builder ||
        OSSL_PARAM_BLD_push_utf8_string(
            builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, algorithm->group, 0) != 1 ||
        OSSL_PARAM_BLD_push_octet_string(
            builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()) != 1)
        return nullptr;
    return key_from_parameters("EC", builder);
}

PublicKey edwards_key(const boost::json::object& jwk) {
    const std::string curve = string_field(jwk, "crv");
    if (curve != "Ed25519" && curve != "Ed448") return nullptr;
    const Bytes point = binary_field(jwk, "x");
    return PublicKey(EVP_PKEY_new_raw_public_key(
        curve == "Ed448" ? EVP_PKEY_ED448 : EVP_PKEY_ED25519,
        nullptr,
        unsigned_bytes(point),
        point.size()));
}

int refuse_passphrase(char*, int, int, void*) { return -1; }

PublicKey pem_key(ByteView text) {
    const auto open = [text] {
        return CryptoPtr<BIO, BIO_free>(
            BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    };
    const CryptoPtr<X509, X509_free> certificate(
        PEM_read_bio_X509(open().get(), nullptr, refuse_passphrase, nullptr));
    if (certificate) return PublicKey(X509_get_pubkey(certificate.get()));
    EVP_PKEY* key = nullptr;
    const CryptoPtr<OSSL_DECODER_CTX, OSSL_DECODER_CTX_free> decoder(OSSL_DECODER_CTX_new_for_pkey(
        &key, "PEM", nullptr, nullptr, EVP_PKEY_PUBLIC_KEY, nullptr, nullptr));
    if (!decoder || OSSL_DECODER_from_bio(decoder.get(), open().get()) != 1) return nullptr;
    return PublicKey(key);
}

PublicKey certificate_key(const boost::json::value& base64) {
    const Bytes der = base64.is_string() ? base64_decoded(base64.get_string()).value_or("") : "";
    const unsigned char* at = unsigned_bytes(der);
    const CryptoPtr<X509, X509_free> certificate(
        d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    return PublicKey(certificate ? X509_get_pubkey(certificate.get()) : nullptr);
}

PublicKey public_key(const boost::json::object& jwk) {
    const std::string type = string_field(jwk, "kty");
    if (type == "RSA" && jwk.contains("n")) return rsa_key(jwk);
    if (type == "EC" && jwk.contains("x")) return elliptic_key(jwk);
    if (type == "OKP") return edwards_key(jwk);
    const boost::json::array& chain = array_field(jwk, "x5c");
    // Cloud Foundry's UAA puts PEM into the field `value`.
    return chain.empty() ? pem_key(string_field(jwk, "value")) : certificate_key(chain.front());
}

bool suits(const SignatureAlgorithm& algorithm, const EVP_PKEY* key) {
    if (!key || algorithm.scheme == Scheme::hmac) return !key && algorithm.scheme == Scheme::hmac;
    if (algorithm.scheme == Scheme::eddsa)
        return EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1;
    if (algorithm.scheme != Scheme::ecdsa) return EVP_PKEY_is_a(key, "RSA") == 1;
    std::array<char, 64> group{};
    return EVP_PKEY_is_a(key, "EC") == 1 &&
           EVP_PKEY_get_group_name(key, group.data(), group.size(), nullptr) == 1 &&
           ByteView(group.data()) == algorithm.group;
}

/// A token has the two numbers of an ECDSA signature side by side, and OpenSSL wants them in DER.
/// Returns an empty string if the size is wrong.
Bytes ecdsa_der(ByteView signature, std::size_t half) {
    if (signature.size() != 2 * half) return {};
    const CryptoPtr<ECDSA_SIG, ECDSA_SIG_free> numbers(ECDSA_SIG_new());
    BigNumber first = big_number(signature.substr(0, half));
    BigNumber second = big_number(signature.substr(half));
    if (!numbers || !first || !second) return {};
    ECDSA_SIG_set0(numbers.get(), first.release(), second.release());
    Bytes der(static_cast<std::size_t>(std::max(i2d_ECDSA_SIG(numbers.get(), nullptr), 0)), '\0');
    auto* at = reinterpret_cast<unsigned char*>(der.data());
    return !der.empty() && i2d_ECDSA_SIG(numbers.get(), &at) > 0 ? der : Bytes();
}

bool verify_hmac(const char* digest, ByteView secret, ByteView text, ByteView signature) {
    std::array<unsigned char, EVP_MAX_MD_SIZE> expected{};
    std::size_t size = 0;
    const bool is_computed = EVP_Q_mac(
                                 nullptr,
                                 "HMAC",
                                 nullptr,
                                 digest,
                                 nullptr,
                                 secret.data(),
                                 secret.size(),
                                 unsigned_bytes(text),
                                 text.size(),
                                 expected.data(),
                                 expected.size(),
                                 &size) != nullptr;
    return is_computed && size == signature.size() &&
           CRYPTO_memcmp(expected.data(), signature.data(), size) == 0;
}

bool verify_public(
    const SignatureAlgorithm& algorithm, EVP_PKEY* key, ByteView text, ByteView signature) {
    const Bytes encoded = algorithm.scheme == Scheme::ecdsa
                              ? ecdsa_der(signature, algorithm.coordinate_bytes)
                              : Bytes(signature);
    const CryptoPtr<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
    EVP_PKEY_CTX* options = nullptr;
    if (encoded.empty() || !context ||
        EVP_DigestVerifyInit_ex(
            context.get(), &options, algorithm.digest, nullptr, nullptr, key, nullptr) != 1)
        return false;
    if (algorithm.scheme == Scheme::pss &&
        (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) <= 0 ||
         EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_AUTO) <= 0))
        return false;
    return EVP_DigestVerify(
               context.get(),
               unsigned_bytes(encoded),
               encoded.size(),
               unsigned_bytes(text),
               text.size()) == 1;
}

}  // namespace

Result<SigningKey> SigningKey::make(
    std::shared_ptr<EVP_PKEY> key, Bytes secret, ByteView algorithm) {
    if (key && EVP_PKEY_is_a(key.get(), "RSA") == 1) {
        const int bits = EVP_PKEY_get_bits(key.get());
        if (bits < kRsaBitsMin || bits > kRsaBitsMax)
            return unusable_key(
                fmt::format(
                    "the RSA key has {} bits, expected {} to {}", bits, kRsaBitsMin, kRsaBitsMax));
    }
    SigningKey out;
    for (const SignatureAlgorithm& one : kSignatureAlgorithms) {
        if (suits(one, key.get()) && (algorithm.empty() || algorithm == one.name))
            out.algorithms_.push_back(one.name);
    }
    if (out.algorithms_.empty())
        return unusable_key(
            algorithm.empty() ? "the key's type is not supported"
                              : fmt::format("the key is not one for {}", log_text(algorithm)));
    out.key_ = std::move(key);
    out.secret_ = std::move(secret);
    return out;
}

Result<SigningKey> SigningKey::parse(ByteView text) {
    const ClearsSslErrors clears;
    if (const auto jwk = parse_json_object(text)) return from_jwk(*jwk);
    PublicKey key = pem_key(trimmed(text));
    if (!key) return unusable_key("expected a public key or certificate in PEM, or a JSON web key");
    return make(std::move(key), {}, {});
}

Result<SigningKey> SigningKey::from_jwk(const boost::json::object& jwk) {
    const ClearsSslErrors clears;
    if (string_field(jwk, "use", "sig") != "sig") return unusable_key("the key is not for signing");
    const std::string type = string_field(jwk, "kty");
    const std::string algorithm = string_field(jwk, "alg");
    // "MAC" is the name in Cloud Foundry's UAA.
    if (type == "oct" || type == "MAC") {
        Bytes secret = type == "oct" ? binary_field(jwk, "k") : string_field(jwk, "value");
        if (secret.empty()) return unusable_key("the shared secret is empty");
        return make(nullptr, std::move(secret), algorithm);
    }
    PublicKey key = public_key(jwk);
    if (!key) return unusable_key("the JSON web key is malformed");
    return make(std::move(key), {}, algorithm);
}

bool SigningKey::operator==(const SigningKey& other) const {
    if (algorithms_ != other.algorithms_ || secret_ != other.secret_) return false;
    return is_secret() || EVP_PKEY_eq(key_.get(), other.key_.get()) == 1;
}

bool SigningKey::verify(ByteView algorithm, ByteView text, ByteView signature) const {
    if (std::ranges::find(algorithms_, algorithm) == algorithms_.end()) return false;
    const ClearsSslErrors clears;
    const SignatureAlgorithm& found =
        *std::ranges::find(kSignatureAlgorithms, algorithm, &SignatureAlgorithm::name);
    return key_ ? verify_public(found, key_.get(), text, signature)
                : verify_hmac(found.digest, secret_, text, signature);
}

Result<SigningKeys> parse_key_set(ByteView text) {
    const auto set = parse_json_object(text);
    const boost::json::value* const list = set ? set->if_contains("keys") : nullptr;
    if (!list || !list->is_array()) return unusable_key("the response is not a JSON web key set");
    if (list->get_array().size() > kKeySetSizeMax)
        return unusable_key(fmt::format("the key set has more than {} keys", kKeySetSizeMax));
    SigningKeys keys;
    for (const boost::json::value& jwk : list->get_array()) {
        if (!jwk.is_object()) continue;
        Result<SigningKey> key = SigningKey::from_jwk(jwk.get_object());
        if (key.has_value() && !key->is_secret())
            keys.emplace(string_field(jwk, "kid", kDefaultKeyId), std::move(*key));
    }
    return keys;
}

bool is_signature_algorithm(ByteView name) {
    return std::ranges::count(kSignatureAlgorithms, name, &SignatureAlgorithm::name) > 0;
}

}  // namespace lvt::broker

// Signatures of requests (AWS Signature Version 4): who asks, and whether it knows the secret.
#pragma once

#include "broker/http/message.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <optional>

namespace lvt::sqs {

struct Signature {
    /// "AKIA...": names the key.
    Bytes access_key;
    /// "20260131/us-east-1/sqs/aws4_request".
    Bytes scope;
    /// "20260131T235959Z".
    Bytes signed_at;
    /// What was signed: empty where the request is not signed in this way.
    Bytes text;
    /// Hexadecimal.
    Bytes signature;
    /// The signature expires this long after `signed_at`.
    std::chrono::seconds valid_for = std::chrono::minutes(15);

    Bytes region() const;
};

/// Reads the Authorization header, or a presigned URL. Returns nothing if neither names a key.
[[nodiscard]] std::optional<Signature> read_signature(const http::Request& request);

/// `wall` is the present time. The client's clock may be a quarter of an hour ahead of it.
[[nodiscard]] bool is_signed_with(const Signature& signature, ByteView secret, Milliseconds wall);

}  // namespace lvt::sqs

// Reads and verifies the signatures of requests (AWS Signature Version 4).
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"
#include "protocol/http/message.h"

#include <optional>

namespace lvt::sqs {

struct Signature {
    /// This is the key's ID, such as "AKIA...".
    Bytes access_key;
    /// An example is "20260131/us-east-1/sqs/aws4_request".
    Bytes scope;
    /// An example is "20260131T235959Z".
    Bytes signed_at;
    /// This is the string to sign. It is empty if the request is not signed with version 4.
    Bytes text;
    /// The signature is in hexadecimal.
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

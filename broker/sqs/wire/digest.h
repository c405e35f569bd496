// Computes the digests that SQS clients check, and those that signatures need.
#pragma once

#include "broker/sqs/wire/action.h"

namespace lvt::sqs {

/// md5_of() and sha256_of() return hexadecimal digits.
[[nodiscard]] Bytes md5_of(ByteView bytes);
/// Returns MD5OfMessageAttributes, or an empty string if there are no attributes. They must be
/// sorted by name. Each one is encoded as:
///
///   u32 size, name | u32 size, type | u8 1: string, 2: binary | u32 size, value
[[nodiscard]] Bytes md5_of(const std::vector<MessageAttribute>& attributes);
[[nodiscard]] Bytes sha256_of(ByteView bytes);

/// Returns the raw bytes of the last part's HMAC. Each part's HMAC is the key for the next one.
[[nodiscard]] Bytes chained_hmac_sha256(ByteView key, const std::vector<ByteView>& parts);

}  // namespace lvt::sqs

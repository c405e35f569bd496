// Digests that clients of SQS check, and those that its signatures are made of.
#pragma once

#include "broker/sqs/wire/action.h"

namespace lvt::sqs {

[[nodiscard]] Bytes hexadecimal(ByteView octets);
/// In hexadecimal, as are the others.
[[nodiscard]] Bytes md5_of(ByteView octets);
/// MD5OfMessageAttributes; empty where there are none. `attributes` ascend by name. Of each:
///
///   u32 size, name | u32 size, type | u8 1: text, 2: binary | u32 size, value
[[nodiscard]] Bytes md5_of(const std::vector<MessageAttribute>& attributes);
[[nodiscard]] Bytes sha256_of(ByteView octets);

/// The octets themselves.
[[nodiscard]] Bytes hmac_sha256(ByteView key, ByteView octets);

}  // namespace lvt::sqs

// Stored passwords have RabbitMQ's form, base64(salt + digest). The length of a hash tells which
// algorithm has made it:
//
//   SHA-256, SHA-512, MD5   4 bytes of salt, and the digest of salt + password
//   PBKDF2-HMAC-SHA256      16 bytes of salt, and a key of 32 bytes after 600,000 rounds
#pragma once

#include "broker/config/core_rules.h"
#include "protocol/base/bytes.h"
#include "protocol/base/random.h"

namespace lvt::broker {

Bytes new_salt(PasswordHashing hashing, Random& random);
/// Requires a salt of the algorithm's size. An empty password gives the empty hash, with which no
/// client can log in.
Bytes hash_password(
    ByteView password, ByteView salt, PasswordHashing hashing = PasswordHashing::sha256);
/// Does the same with a new salt.
Bytes hash_password(ByteView password, Random& random, PasswordHashing hashing);

/// Returns false for an empty password, and for a hash that is malformed or empty. Those take as
/// long as SHA-256, so pass the empty hash for a user who does not exist.
bool verify_password(ByteView password, ByteView hash);

/// Returns true if the algorithm takes a large part of a second, which is too long for the core's
/// thread.
constexpr bool is_slow(PasswordHashing hashing) {
    return hashing == PasswordHashing::pbkdf2_sha256;
}
/// Returns sha256 for a string that is no hash.
PasswordHashing hashing_of(ByteView hash);
/// Returns RabbitMQ's name for that algorithm, such as "rabbit_password_hashing_sha256".
ByteView hashing_algorithm(ByteView hash);
/// Returns whether it is a hash of the algorithm with that name. An empty name stands for any.
bool is_password_hash(ByteView hash, ByteView algorithm);

}  // namespace lvt::broker

// Keeps tokens out of logs and events when a client sends one in place of its user name.
#pragma once

#include "protocol/base/bytes.h"

#include <algorithm>

namespace lvt::broker {

/// Returns the name, or a placeholder if it may contain a JSON web token. The header and the claims
/// of such a token begin with `{"`, or with `{` and white space, in Base64.
inline ByteView loggable_user(ByteView name) {
    constexpr std::size_t kTokenBytesMin = 40;
    constexpr ByteView kBeginnings[] = {"eyJ", "eyA", "ewo", "ew0", "ewk"};
    const bool is_token = name.size() >= kTokenBytesMin && name.find('.') != ByteView::npos &&
                          std::ranges::any_of(kBeginnings, [name](ByteView beginning) {
                              return name.find(beginning) != ByteView::npos;
                          });
    return is_token ? "(a token)" : name;
}

}  // namespace lvt::broker

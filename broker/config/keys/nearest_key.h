// Which key may have been meant by one that does not exist.
#pragma once

#include <string>
#include <string_view>

namespace lvt::broker {

/// The known key that is written most like it; empty: none is like it. Upper case counts as lower case.
[[nodiscard]] std::string nearest_key(std::string_view key);

/// The key with an effect from which one slip of the fingers in one word leads to it; empty: there is none.
[[nodiscard]] std::string slipped_key(std::string_view key);

}  // namespace lvt::broker

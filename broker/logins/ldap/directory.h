// Directory: the searches that logins and queries need of an LDAP server.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace lvt::broker {

enum class SearchScope : std::uint8_t { base, one_level, subtree };

struct DirectorySearch {
    Bytes base;
    SearchScope scope = SearchScope::base;
    Bytes filter = "(objectClass=*)";
    /// The entries come with the values of this attribute, unless it is empty.
    Bytes attribute = {};
};

struct DirectoryEntry {
    Bytes dn;
    std::vector<Bytes> values;
};

/// It is empty if the base of the search does not exist, is hidden, or is on another server.
using SearchResult = std::optional<std::vector<DirectoryEntry>>;

class Directory {
public:
    virtual ~Directory() = default;

    /// It blocks. It fails with `io` if another connection or server may do better.
    virtual Result<SearchResult> search(const DirectorySearch& search) = 0;
};

}  // namespace lvt::broker

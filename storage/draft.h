// Draft: octets for the store that are put together where they are written, so that nobody else waits for large ones.
#pragma once

#include "storage/spread.h"
#include "storage/types.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::storage {

class Draft {
public:
    /// They are there already.
    Draft(Bytes bytes)
        : size_(bytes.size()), bytes_(std::move(bytes)) {}  // NOLINT(google-explicit-constructor)
    explicit Draft(Spread octets) : size_(octets.size()), bytes_(std::move(octets)) {}
    /// `make` is called once at most, on any thread.
    Draft(std::size_t size, std::function<Spread()> make) : size_(size), make_(std::move(make)) {}

    std::size_t size() const { return size_; }
    /// Once.
    Spread take() && { return make_ ? make_() : std::move(bytes_); }

    /// Of a commit: it has no message or piece but for these. Nothing: that is not known.
    std::optional<std::vector<TargetRun>> only_for;
    /// With `only_for`: they will probably be settled before anybody reads the commit.
    bool is_short_lived = true;

private:
    std::size_t size_;
    Spread bytes_;
    std::function<Spread()> make_;
};

}  // namespace lvt::storage

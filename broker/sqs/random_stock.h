// RandomStock fetches the operating system's random numbers 32 at a time. Each message needs two,
// and a system call for each would cost more than the rest of its ID.
#pragma once

#include "protocol/base/assert.h"
#include "protocol/base/random.h"

#include <sys/random.h>

#include <array>
#include <utility>

namespace lvt::sqs {

/// Only one thread may use it.
class RandomStock final : public Random {
public:
    std::uint64_t next() override {
        if (left_ == 0) {
            // getrandom() never returns a short result for up to 256 bytes.
            ASSERT(::getrandom(stock_.data(), sizeof stock_, 0) == sizeof stock_);
            left_ = stock_.size();
        }
        // A used number is erased, because it may be the secret of a receipt handle.
        return std::exchange(stock_[--left_], 0);
    }

private:
    std::array<std::uint64_t, 32> stock_{};
    std::size_t left_ = 0;
};

}  // namespace lvt::sqs

// Faults collects what is wrong with a configuration, so that one start reports all of it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// The loader stops reading settings after this many faults.
inline constexpr std::size_t kFaultsMax = 100;

/// Each text names its source, and becomes one line.
class Faults {
public:
    void add(std::string_view text) { add_if_used({}, text); }
    /// The fault stops the start only if the part that `key` belongs to is on.
    void add_if_used(std::string_view key, std::string_view text);

    /// Records that a line with this key was rejected. An empty key stands for a whole file.
    void mark_rejected(std::string_view key);
    /// Adds the fault of a check of several keys. If it may only follow from a rejected line, it
    /// still stops the start, but gets no line of its own.
    void add_combined(std::string_view text);

    [[nodiscard]] bool is_full() const { return certain_count_ >= kFaultsMax; }

    /// Returns the lines that stop the start. If all faults concern parts that are off, it moves
    /// them to `warnings` instead. Otherwise a part may be off only because of another fault.
    [[nodiscard]] std::vector<std::string> finish(
        const std::function<bool(std::string_view key)>& is_off,
        std::vector<std::string>& warnings) const;

private:
    struct Entry {
        /// It is empty if the fault stops the start in any case.
        std::string key;
        std::string text;
    };

    std::vector<Entry> entries_;
    std::size_t certain_count_ = 0;
    bool has_consequences_ = false;
    std::vector<std::string> rejected_keys_;
};

}  // namespace lvt::broker

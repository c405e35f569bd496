#include "storage/owned_entries.h"

#include "storage/posix_fs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <span>
#include <system_error>

namespace lvt::storage {
namespace {

/// The shapes from `journal` on are directories, which differ in the entries that they can have.
enum class EntryShape : std::uint8_t {
    file,
    empty_file,
    socket,
    journal,
    tables,
    identity,
    spare_inodes,
    /// This is another data directory, perhaps with the marks of a set-aside one.
    nested,
};

struct EntryRule {
    /// It has at most one wildcard: '#' for decimal digits, '@' for a member's ID, '*' for any text.
    std::string_view pattern;
    EntryShape shape = EntryShape::file;
    /// Only the entries at the top of a data directory have a role.
    EntryRole role = EntryRole::bookkeeping;
    /// A file must begin with this text, unless it has not been written yet.
    std::string_view magic = {};
};

// A name must stay in these tables as long as a directory that has it can be opened. Names that end
// in ".new" are the drafts of store_file().
constexpr auto kTopEntries = std::to_array<EntryRule>({
    {"journal", EntryShape::journal, EntryRole::data},
    {"store", EntryShape::tables, EntryRole::data},
    {"last-commit", EntryShape::file, EntryRole::data},
    {"FORMAT", EntryShape::file, EntryRole::data},
    {"FORMAT.new", EntryShape::file, EntryRole::data},
    {"copied", EntryShape::file, EntryRole::data},
    {"copied.new", EntryShape::file, EntryRole::data},
    {"cluster", EntryShape::identity, EntryRole::identity},
    {"cluster.former", EntryShape::identity, EntryRole::disposable},
    {"ballast", EntryShape::file, EntryRole::disposable},
    {"scratch", EntryShape::file, EntryRole::disposable},
    {"copying", EntryShape::tables, EntryRole::disposable},
    {"copying.tmp", EntryShape::tables, EntryRole::disposable},
    {"restoring", EntryShape::nested, EntryRole::disposable},
    {"set-aside-@", EntryShape::nested, EntryRole::set_aside},
    {"lock"},
    {"leveret.sock", EntryShape::socket},
    {"spare-inodes", EntryShape::spare_inodes},
    {"without-damaged-tables"},
    {"recover", EntryShape::file, EntryRole::bookkeeping, "recover_cluster"},
    {"recover.new", EntryShape::file, EntryRole::bookkeeping, "recover_cluster"},
    {"backup-gaps", EntryShape::file, EntryRole::bookkeeping, "{\"queues\""},
    {"backup-gaps.new", EntryShape::file, EntryRole::bookkeeping, "{\"queues\""},
    {"links-origin", EntryShape::file, EntryRole::bookkeeping, "leveret origin"},
    {"drain-*.moved", EntryShape::file, EntryRole::bookkeeping, "LVTMOVE1"},
    {"reset", EntryShape::empty_file, EntryRole::reset_marks},
    {"PROTOCOLS", EntryShape::file, EntryRole::reset_marks},
});
constexpr auto kSetAsideEntries = std::to_array<EntryRule>({
    {"own", EntryShape::nested},
    {"reason"},
    {"reason.new"},
    {"disposable"},
    {"disposable.new"},
    {"incomplete"},
    {"incomplete.new"},
    {"holes"},
    {"holes.new"},
    {"kept"},
    {"kept.new"},
    {"without-damaged-tables.new"},
});
constexpr auto kJournalEntries = std::to_array<EntryRule>({{"segment-#"}, {"without-*"}});
constexpr auto kTableEntries = std::to_array<EntryRule>({
    {"#.sst"},
    {"#.log"},
    {"#.dbtmp"},
    {"CURRENT"},
    {"CURRENT.new"},
    {"IDENTITY"},
    {"LOCK"},
    {"LOG"},
    {"LOG.old.#"},
    {"MANIFEST-#"},
    {"OPTIONS-#"},
    {"OPTIONS-#.dbtmp"},
});
constexpr auto kIdentityEntries = std::to_array<EntryRule>(
    {{"node"},
     {"node.new"},
     {"node.next"},
     {"node.bak"},
     {"node.bak.new"},
     {"awaited"},
     {"awaited.new"}});
constexpr auto kSpareInodeEntries = std::to_array<EntryRule>({{"#"}});

constexpr std::size_t kMemberIdDigits = 16;

bool matches_entry(std::string_view pattern, std::string_view name) {
    const std::size_t wildcard = pattern.find_first_of("#@*");
    if (wildcard == std::string_view::npos) return name == pattern;
    const std::string_view suffix = pattern.substr(wildcard + 1);
    if (name.size() < pattern.size() || !name.starts_with(pattern.substr(0, wildcard)) ||
        !name.ends_with(suffix))
        return false;
    const std::string_view middle = name.substr(wildcard, name.size() - wildcard - suffix.size());
    const auto consists_of = [&](std::string_view digits) {
        return middle.find_first_not_of(digits) == std::string_view::npos;
    };
    if (pattern[wildcard] == '#') return consists_of("0123456789");
    if (pattern[wildcard] == '@')
        return middle.size() == kMemberIdDigits && consists_of("0123456789abcdef");
    return true;
}

const EntryRule* find_entry_rule(std::span<const EntryRule> rules, std::string_view name) {
    const auto found = std::ranges::find_if(
        rules, [&](const EntryRule& rule) { return matches_entry(rule.pattern, name); });
    return found == rules.end() ? nullptr : &*found;
}

/// Returns the rule for an entry in a directory of the given shape, or null.
const EntryRule* rule_within(EntryShape directory, std::string_view name) {
    if (directory == EntryShape::journal) return find_entry_rule(kJournalEntries, name);
    if (directory == EntryShape::tables) return find_entry_rule(kTableEntries, name);
    if (directory == EntryShape::identity) return find_entry_rule(kIdentityEntries, name);
    if (directory == EntryShape::spare_inodes) return find_entry_rule(kSpareInodeEntries, name);
    const EntryRule* const mark = find_entry_rule(kSetAsideEntries, name);
    return mark != nullptr ? mark : find_entry_rule(kTopEntries, name);
}

/// A file that is empty or begins with zeros was created, and then its writer was interrupted.
bool has_magic(const Path& file, std::string_view magic) {
    if (magic.empty()) return true;
    std::ifstream in(file, std::ios::binary);
    if (!in) return false;
    std::string start(magic.size(), '\0');
    in.read(start.data(), static_cast<std::streamsize>(start.size()));
    return start == magic || start.find_first_not_of('\0') == std::string::npos;
}

Result<std::vector<std::string>> names_or_none(const Path& directory) {
    Result<std::vector<std::string>> names = PosixFs().list(directory);
    if (names.has_error() && names.error().kind == ErrorKind::not_found)
        return std::vector<std::string>();
    return names;
}

bool is_owned_entry(const Path& path, const EntryRule* rule) {
    if (rule == nullptr) return false;
    std::error_code error;
    const std::filesystem::file_status status = std::filesystem::status(path, error);
    if (rule->shape == EntryShape::socket) return is_socket(status);
    if (rule->shape == EntryShape::empty_file)
        return is_regular_file(status) && std::filesystem::is_empty(path, error);
    if (rule->shape == EntryShape::file)
        return is_regular_file(status) && has_magic(path, rule->magic);
    if (!is_directory(status)) return false;
    const Result<std::vector<std::string>> names = PosixFs().list(path);
    // An unreadable directory must cause an error, and not make its node appear blank.
    if (names.has_error() || std::ranges::all_of(*names, OwnedEntries::is_made_by_file_system))
        return true;
    return std::ranges::any_of(*names, [&](const std::string& name) {
        return is_owned_entry(path / name, rule_within(rule->shape, name));
    });
}

Result<void> remove_owned_entry(const Path& path, const EntryRule* rule) {
    if (!is_owned_entry(path, rule)) return {};
    std::error_code error;
    if (is_directory(std::filesystem::symlink_status(path, error))) {
        LVT_TRY_ASSIGN(const std::vector<std::string> names, names_or_none(path));
        for (const std::string& name : names)
            LVT_TRY(remove_owned_entry(path / name, rule_within(rule->shape, name)));
    }
    std::filesystem::remove(path, error);
    if (!error || error == std::errc::directory_not_empty ||
        error == std::errc::device_or_resource_busy)
        return {};
    return Error{
        ErrorKind::io, fmt::format("cannot remove {}: {}", path.string(), error.message())};
}

}  // namespace

bool OwnedEntries::has(std::string_view name) const {
    return !directory_.empty() &&
           is_owned_entry(directory_ / name, find_entry_rule(kTopEntries, name));
}

Result<void> OwnedEntries::check_writable(std::string_view name) const {
    std::error_code ignored;
    if (!std::filesystem::exists(directory_ / name, ignored) || has(name)) return {};
    return Error{
        ErrorKind::invalid,
        fmt::format(
            "{} does not belong to the broker, which needs that name: move it away",
            (directory_ / name).string())};
}

Result<std::vector<std::string>> OwnedEntries::list() const {
    Result<std::vector<std::string>> names = names_or_none(directory_);
    if (names.has_value()) std::erase_if(*names, [&](const auto& name) { return !has(name); });
    return names;
}

Result<std::vector<std::string>> OwnedEntries::list(Roles roles) const {
    Result<std::vector<std::string>> names = list();
    if (names.has_error()) return names;
    std::erase_if(*names, [&](const std::string& name) {
        return std::ranges::count(roles, find_entry_rule(kTopEntries, name)->role) == 0;
    });
    return names;
}

Result<std::vector<std::string>> OwnedEntries::list_in(std::string_view name) const {
    if (!has(name)) return std::vector<std::string>();
    const Path path = directory_ / name;
    const EntryShape shape = find_entry_rule(kTopEntries, name)->shape;
    Result<std::vector<std::string>> names = names_or_none(path);
    if (names.has_error()) return names;
    std::erase_if(*names, [&](const std::string& child) {
        return !is_owned_entry(path / child, rule_within(shape, child));
    });
    return names;
}

Result<void> OwnedEntries::remove(std::string_view name) const {
    if (directory_.empty()) return {};
    return remove_owned_entry(directory_ / name, find_entry_rule(kTopEntries, name));
}

Result<void> OwnedEntries::remove(Roles roles) const {
    LVT_TRY_ASSIGN(const std::vector<std::string> names, list(roles));
    for (const std::string& name : names) LVT_TRY(remove(name));
    return {};
}

bool OwnedEntries::is_made_by_file_system(std::string_view name) {
    // NetApp, btrfs with snapper, and ZFS show their snapshots under the last three names.
    return name == "lost+found" || name == ".snapshot" || name == ".snapshots" || name == ".zfs";
}

}  // namespace lvt::storage

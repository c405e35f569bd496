#include "broker/config/host/port_owner.h"

#include <fmt/format.h>
#include <pwd.h>

#include <array>
#include <charconv>
#include <fstream>
#include <optional>
#include <sstream>

namespace lvt::broker {
namespace {

/// Limits the size of one user's passwd entry.
constexpr std::size_t kPasswdEntryBytesMax = 16'384;
/// This is TCP_LISTEN in the kernel's tcp_states.h.
constexpr std::string_view kListening = "0A";

struct SocketRow {
    std::string inode;
    uid_t user = 0;
    bool listening = false;
};

/// Parses a line of /proc/net/tcp, and returns nothing unless it has this local port:
///   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000 1000 0 12345 ...
std::optional<SocketRow> socket_on(const std::string& line, std::uint16_t port) {
    std::istringstream words(line);
    std::string number, local, remote, state, queues, timer, retransmits, timeout;
    SocketRow row;
    words >> number >> local >> remote >> state >> queues >> timer >> retransmits >> row.user >>
        timeout >> row.inode;
    const std::size_t colon = local.find(':');
    if (!words || colon == std::string::npos || row.inode == "0") return std::nullopt;
    std::uint16_t found = 0;
    std::from_chars(local.data() + colon + 1, local.data() + local.size(), found, 16);
    row.listening = state == kListening;
    return found == port ? std::optional{row} : std::nullopt;
}

/// Prefers a listening socket to a connection that uses the port.
std::optional<SocketRow> find_socket(const std::filesystem::path& proc, std::uint16_t port) {
    std::optional<SocketRow> best;
    for (const char* const table : {"net/tcp", "net/tcp6"}) {
        std::ifstream file(proc / table);
        for (std::string line; std::getline(file, line);) {
            const std::optional<SocketRow> row = socket_on(line, port);
            if (row && (!best || (row->listening && !best->listening))) best = row;
        }
    }
    return best;
}

bool has_socket(const std::filesystem::path& process, const std::string& link) {
    std::error_code error;
    for (std::filesystem::directory_iterator at{process / "fd", error}, end; !error && at != end;
         at.increment(error)) {
        std::error_code gone;
        if (std::filesystem::read_symlink(at->path(), gone) == link) return true;
    }
    return false;
}

/// Returns a string such as "beam.smp (process 812)", or an empty one if no visible process has the
/// socket.
std::string process_with(const std::filesystem::path& proc, const std::string& inode) {
    const std::string link = fmt::format("socket:[{}]", inode);
    std::error_code error;
    for (std::filesystem::directory_iterator at{proc, error}, end; !error && at != end;
         at.increment(error)) {
        const std::string number = at->path().filename();
        if (number.find_first_not_of("0123456789") != std::string::npos) continue;
        if (!has_socket(at->path(), link)) continue;
        std::string name;
        std::getline(std::ifstream{at->path() / "comm"}, name);
        return fmt::format("{} (process {})", name, number);
    }
    return {};
}

}  // namespace

std::string user_text(uid_t user) {
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, kPasswdEntryBytesMax> buffer{};
    if (::getpwuid_r(user, &entry, buffer.data(), buffer.size(), &found) == 0 && found)
        return fmt::format("{} ({})", entry.pw_name, user);
    return std::to_string(user);
}

std::string port_owner(std::uint16_t port, const std::filesystem::path& root) {
    const std::filesystem::path proc = root / "proc";
    const std::optional<SocketRow> socket = find_socket(proc, port);
    if (!socket) return {};
    const std::string process = process_with(proc, socket->inode);
    return fmt::format(
        "{} of user {}", process.empty() ? "a process" : process, user_text(socket->user));
}

}  // namespace lvt::broker

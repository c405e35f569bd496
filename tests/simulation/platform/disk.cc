#include "tests/simulation/platform/disk.h"

#include <fmt/format.h>

#include <charconv>
#include <fstream>

namespace lvt::broker::sim {

namespace fs = std::filesystem;

Disk::Disk(fs::path directory) : directory_(std::move(directory)) {
    fs::create_directories(directory_);
}

Content* Disk::find(const fs::path& directory) const {
    std::error_code missing;
    for (const auto& entry : fs::directory_iterator(directory / "journal", missing)) {
        const auto found = contents_.find(entry.path().filename());
        if (found != contents_.end()) return found->second.get();
    }
    return nullptr;
}

std::set<Content*> Disk::stores() const {
    std::set<Content*> found{find(directory_)};
    for (const auto& entry : fs::directory_iterator(directory_))
        if (entry.path().filename().string().starts_with("set-aside-"))
            found.insert(find(entry.path()));
    found.erase(nullptr);
    return found;
}

std::uint64_t Disk::used_bytes() const {
    std::uint64_t bytes = 0;
    for (const Content* const content : stores()) bytes += content->bytes();
    return bytes;
}

fs::path Disk::add(const fs::path& journal, Content content) {
    const std::string name = fmt::format("segment-{}", contents_.size());
    contents_[name] = std::make_unique<Content>(std::move(content));
    fs::create_directories(journal);
    const std::ofstream created(journal / name);
    return journal / name;
}

Content& Disk::open(const fs::path& directory) {
    if (find(directory) == nullptr) add(directory / "journal", {});
    return *find(directory);
}

void Disk::close(const fs::path& directory) const {
    std::error_code missing;
    for (const auto& entry : fs::directory_iterator(directory / "journal", missing)) {
        const auto found = contents_.find(entry.path().filename());
        if (found != contents_.end()) fs::resize_file(entry.path(), found->second->bytes());
    }
}

void Disk::copy(const fs::path& from, const fs::path& to) {
    fs::create_directories(to);
    for (const auto& entry : fs::directory_iterator(from)) {
        const fs::path name = entry.path().filename();
        if (entry.is_directory()) {
            copy(entry.path(), to / name);
        } else if (const auto found = contents_.find(name); found != contents_.end()) {
            Content content = *found->second;
            content.store.crash();
            const std::uint64_t bytes = content.bytes();
            fs::resize_file(add(to, std::move(content)), bytes);
        } else {
            fs::copy_file(entry.path(), to / name);
        }
    }
    // The broker orders the data that it has set aside by this time.
    fs::last_write_time(to, fs::last_write_time(from));
}

fs::path Disk::take_snapshot() {
    fs::path snapshot = fmt::format("{}-snapshot-{}", directory_.string(), ++snapshots_);
    copy(directory_, snapshot);
    return snapshot;
}

void Disk::restore(const fs::path& snapshot) {
    fs::remove_all(directory_);
    copy(snapshot, directory_);
}

std::vector<std::uint64_t> numbers_in(ByteView bytes) {
    std::vector<std::uint64_t> numbers;
    for (auto at = bytes.find(kBodyMark); at != ByteView::npos; at = bytes.find(kBodyMark)) {
        bytes.remove_prefix(at + kBodyMark.size());
        std::uint64_t number = 0;
        if (std::from_chars(bytes.data(), bytes.data() + bytes.size(), number).ec == std::errc())
            numbers.push_back(number);
    }
    return numbers;
}

}  // namespace lvt::broker::sim

#include "storage/owned_entries.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <set>

namespace lvt::storage {
namespace {

class OwnedEntriesTest : public testing::Test {
protected:
    using Names = std::set<std::string>;

    OwnedEntriesTest() {
        std::string name = std::filesystem::temp_directory_path() / "leveret-owned-XXXXXX";
        EXPECT_NE(::mkdtemp(name.data()), nullptr);
        directory_ = name;
    }
    ~OwnedEntriesTest() override { std::filesystem::remove_all(directory_); }

    void write(const Names& files, std::string_view content = "data") const {
        for (const std::string& file : files) {
            std::filesystem::create_directories((directory_ / file).parent_path());
            std::ofstream(directory_ / file) << content;
        }
    }
    Names files() const {
        Names found;
        for (const auto& entry : std::filesystem::recursive_directory_iterator(directory_))
            if (!entry.is_directory()) found.insert(entry.path().lexically_relative(directory_));
        return found;
    }
    void remove_all_owned() const {
        using enum EntryRole;
        const OwnedEntries entries(directory_);
        ASSERT_TRUE(
            entries.remove({data, identity, disposable, set_aside, bookkeeping, reset_marks})
                .has_value());
    }

    std::filesystem::path directory_;
};

TEST_F(OwnedEntriesTest, WhatInterruptedWritersLeaveIsOwned) {
    write({"FORMAT.new", "copied.new", "copying.tmp/000012.sst", "cluster.former/node.bak.new"});
    write({"cluster/node.next", "journal/without-3-9", "store/OPTIONS-000007.dbtmp"});
    write({"restoring/journal/segment-1", "set-aside-00000000000000ab/own/copied"});
    write({"reset", "recover.new", "drain-a-5672--.moved"}, "");
    write({"drain-b-5672--.moved"}, "LVTMOVE1 and more");
    write({"recover"}, "recover_cluster --from\n");
    remove_all_owned();
    EXPECT_TRUE(std::filesystem::is_empty(directory_));
}

TEST_F(OwnedEntriesTest, SimilarNamesAndOtherTypesAreForeign) {
    write({"journal.old/segment-1", "journal.new", "store2/CURRENT", "cluster_nodes.config"});
    write({"set-aside-notes/reason", "set-aside-00000000000000ab.bak/reason", "lost+found/#12"});
    write({"drain-plan.moved", "reset", "recover", "cluster", "scratch/mine", "store/shop.db"});
    write({"rabbit@old/schema.DAT", "enabled_plugins", "leveret.sock", "restoring/plan.txt"});
    const Names before = files();
    EXPECT_EQ(OwnedEntries(directory_).list().value(), std::vector<std::string>());
    remove_all_owned();
    EXPECT_EQ(files(), before);
}

TEST_F(OwnedEntriesTest, AForeignFileKeepsItsDirectoryWhichIsNoLongerOwned) {
    write({"journal/segment-1", "journal/segment-1.bak"});
    const OwnedEntries entries(directory_);
    EXPECT_EQ(entries.list_in("journal").value(), std::vector<std::string>{"segment-1"});
    remove_all_owned();
    EXPECT_EQ(files(), Names{"journal/segment-1.bak"});
    EXPECT_FALSE(entries.has("journal"));
}

TEST_F(OwnedEntriesTest, ARemovalDoesNotFollowALink) {
    write({"monday/journal/segment-1"});
    std::filesystem::create_directory_symlink("monday", directory_ / "restoring");
    remove_all_owned();
    EXPECT_EQ(files(), Names{"monday/journal/segment-1"});
}

TEST_F(OwnedEntriesTest, RolesSelectEntries) {
    write({"journal/segment-1", "FORMAT", "ballast", "cluster/node", "lock"});
    const OwnedEntries entries(directory_);
    EXPECT_EQ(
        entries.list({EntryRole::data}).value(), (std::vector<std::string>{"FORMAT", "journal"}));
    ASSERT_TRUE(entries.remove({EntryRole::data, EntryRole::disposable}).has_value());
    EXPECT_EQ(files(), (Names{"cluster/node", "lock"}));
    EXPECT_TRUE(OwnedEntries(directory_ / "missing").list().value().empty());
}

}  // namespace
}  // namespace lvt::storage

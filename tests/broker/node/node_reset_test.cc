#include "broker/node/node_reset.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

namespace lvt::broker {
namespace {

namespace fs = std::filesystem;

class NodeReset : public testing::Test {
protected:
    void SetUp() override {
        std::string pattern = (fs::temp_directory_path() / "leveret-reset-XXXXXX").string();
        ASSERT_NE(::mkdtemp(pattern.data()), nullptr);
        directory_ = pattern;
        fs::create_directories(directory_ / "store");
        std::ofstream(directory_ / "store" / "CURRENT") << "data";
        std::ofstream(directory_ / "lock");
    }
    void TearDown() override { fs::remove_all(directory_); }

    fs::path directory_;
    NullLogSink log_;
};

TEST_F(NodeReset, WithoutTheMarkNothingIsRemoved) {
    ASSERT_TRUE(finish_reset(directory_, log_).has_value());
    EXPECT_TRUE(fs::exists(directory_ / "store" / "CURRENT"));
    EXPECT_TRUE(finish_reset({}, log_).has_value());
    EXPECT_TRUE(finish_reset(directory_ / "nowhere", log_).has_value());
}

TEST_F(NodeReset, TheNextStartRemovesEverythingOnce) {
    ASSERT_TRUE(mark_reset(directory_).has_value());
    EXPECT_TRUE(fs::exists(directory_ / "store"));
    ASSERT_TRUE(finish_reset(directory_, log_).has_value());
    EXPECT_TRUE(fs::is_empty(directory_));
    std::ofstream(directory_ / "FORMAT");
    ASSERT_TRUE(finish_reset(directory_, log_).has_value());
    EXPECT_TRUE(fs::exists(directory_ / "FORMAT"));
}

TEST_F(NodeReset, AForeignFileWithTheNameOfTheMarkIsNeitherObeyedNorOverwritten) {
    std::ofstream(directory_ / "reset") << "#!/bin/sh";
    EXPECT_TRUE(mark_reset(directory_).has_error());
    ASSERT_TRUE(finish_reset(directory_, log_).has_value());
    EXPECT_TRUE(fs::exists(directory_ / "store" / "CURRENT"));
    EXPECT_FALSE(fs::is_empty(directory_ / "reset"));
}

}  // namespace
}  // namespace lvt::broker

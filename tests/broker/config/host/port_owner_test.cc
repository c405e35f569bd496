#include "broker/config/host/port_owner.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>

namespace lvt::broker {
namespace {

/// A root with /proc as a machine with a RabbitMQ on port 5672 has it. No user has the number 4000000.
class PortOwnerTest : public testing::Test {
protected:
    PortOwnerTest() {
        std::string name = std::filesystem::temp_directory_path() / "leveret-root-XXXXXX";
        root_ = ::mkdtemp(name.data());
        std::filesystem::create_directories(root_ / "proc/net");
        std::filesystem::create_directories(root_ / "proc/812/fd");
        std::ofstream{root_ / "proc/812/comm"} << "beam.smp\n";
        std::filesystem::create_symlink("/dev/null", root_ / "proc/812/fd/0");
    }
    ~PortOwnerTest() override { std::filesystem::remove_all(root_); }

    void write_table(const std::string& name, const std::string& rows) {
        std::ofstream{root_ / "proc/net" / name}
            << "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  "
               "timeout inode\n"
            << rows;
    }
    void open_socket(const std::string& inode) {
        std::filesystem::create_symlink("socket:[" + inode + "]", root_ / "proc/812/fd/7");
    }

    std::filesystem::path root_;
};

// 5672 is 0x1628.
constexpr const char* kListener =
    "   3: 00000000000000000000000000000000:1628 00000000000000000000000000000000:0000 0A "
    "00000000:00000000 00:00000000 00000000 4000000        0 991 1 0000000000000000 100 0 0 10 0\n";

TEST_F(PortOwnerTest, NamesTheProcess) {
    write_table("tcp6", kListener);
    open_socket("991");
    EXPECT_EQ(port_owner(5672, root_), "beam.smp (process 812) of user 4000000");
}

TEST_F(PortOwnerTest, AnotherUsersProcessHasNoNameForUs) {
    write_table("tcp6", kListener);
    EXPECT_EQ(port_owner(5672, root_), "a process of user 4000000");
}

TEST_F(PortOwnerTest, AListenerComesBeforeConnectionsFromItsPort) {
    write_table(
        "tcp",
        " 0: 0100007F:1628 0100007F:D431 06 00000000:00000000 03:00001700 00000000 0 0 0 3\n"
        " 1: 0100007F:1628 0100007F:D432 01 00000000:00000000 00:00000000 0 4000001 0 5 1\n");
    EXPECT_EQ(port_owner(5672, root_), "a process of user 4000001");
    write_table("tcp6", kListener);
    EXPECT_EQ(port_owner(5672, root_), "a process of user 4000000");
}

TEST_F(PortOwnerTest, AFreePortHasNone) {
    write_table("tcp", "");
    write_table("tcp6", kListener);
    EXPECT_EQ(port_owner(5671, root_), "");
    EXPECT_EQ(port_owner(5672, root_ / "nowhere"), "");
}

}  // namespace
}  // namespace lvt::broker

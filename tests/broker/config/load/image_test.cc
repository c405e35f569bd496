#include "broker/config/load/image.h"

#include "broker/config/host/data_dir.h"
#include "broker/config/load/load_config.h"
#include "tests/broker/config/load/load_config_fixture.h"

#include <sys/stat.h>

namespace lvt::broker {
namespace {

namespace fs = std::filesystem;

/// A root with the image's own settings, in which a test mounts what people have.
class ImageTest : public LoadConfig {
protected:
    ImageTest() {
        put("usr/local/share/leveret/image.conf",
            "loopback_users = none\nmanagement.enabled = true\nprometheus.enabled = true\n");
    }

    std::string put(const std::string& name, const std::string& text) {
        fs::create_directories((directory_ / name).parent_path());
        return write(text, name).string();
    }
    /// As the process of the broker would; the machine is the fixture's.
    void find(const std::map<std::string, std::string>& environment) {
        const Machine machine = sources_.machine;
        sources_ = find_sources(environment, std::nullopt, directory_);
        sources_.machine = machine;
    }
    Config start(const std::map<std::string, std::string>& environment = {}) {
        find(environment);
        return load();
    }
    std::string refusal(const std::map<std::string, std::string>& environment = {}) {
        find(environment);
        return error();
    }
    /// What /proc says of mounts.
    void mount(const std::string& at) {
        fs::create_directories(directory_ / at.substr(1));
        put("proc/self/mountinfo",
            "36 35 98:0 / / rw - overlay o rw\n37 36 8:1 /v /var/lib/rabbitmq rw - ext4 d rw\n"
            "38 37 8:1 /w " +
                at + " rw - ext4 d rw\n");
    }
};

TEST_F(ImageTest, WhatItSetsStaysBelowAFileOfTheUsers) {
    Config config = start();
    EXPECT_TRUE(config.loopback_users.empty());
    EXPECT_EQ(config.management.listener->port, 15672);
    EXPECT_EQ(config.prometheus.listener->port, 15692);
    EXPECT_TRUE(config.warnings.empty());

    put("etc/rabbitmq/rabbitmq.conf", "heartbeat = 30\n");
    config = start();
    EXPECT_EQ(config.heartbeat_s, 30);
    EXPECT_TRUE(config.loopback_users.empty());
    EXPECT_EQ(config.management.listener->port, 15672);
    EXPECT_EQ(config.prometheus.listener->port, 15692);

    put("etc/rabbitmq/conf.d/10.conf",
        "loopback_users.guest = true\nmanagement.tcp.port = 8080\nprometheus.enabled = false\n");
    config = start();
    EXPECT_EQ(config.loopback_users, std::vector<std::string>{"guest"});
    EXPECT_EQ(config.management.listener->port, 8080);
    EXPECT_FALSE(config.prometheus.listener.has_value());
}

TEST_F(ImageTest, ErlangsFilesAreFoundAsRabbitmqFindsThem) {
    put("etc/rabbitmq/rabbitmq.conf", "heartbeat = 30\nframe_max = 8192\n");
    put("etc/rabbitmq/advanced.config", "[{rabbit, [{heartbeat, 40}]}].");
    Config config = start();
    EXPECT_EQ(config.heartbeat_s, 40);
    EXPECT_EQ(config.frame_max, 8192u);

    // The old format stands alone.
    put("etc/rabbitmq/rabbitmq.config", "[{rabbit, [{heartbeat, 50}]}].");
    for (const std::string other : {"rabbitmq.conf", "advanced.config"}) {
        EXPECT_TRUE(
            refusal().starts_with(
                "DIR/etc/rabbitmq/" + other +
                ": RabbitMQ does not read it beside DIR/etc/rabbitmq/rabbitmq.config; merge the "
                "two files, or remove one"));
        fs::remove(directory_ / "etc/rabbitmq" / other);
    }
    EXPECT_EQ(start().heartbeat_s, 50);

    // RabbitMQ 3.6 has the name without its end.
    const std::string mine = put("mine.config", "[{rabbit, [{heartbeat, 60}]}].");
    config = start({{"RABBITMQ_CONFIG_FILE", mine.substr(0, mine.rfind('.'))}});
    EXPECT_EQ(config.heartbeat_s, 60);
}

TEST_F(ImageTest, AFileThatAVariableNamesMustExist) {
    for (const std::string name :
         {"CONFIG_FILE", "CONFIG_FILES", "ADVANCED_CONFIG_FILE", "CONF_ENV_FILE"}) {
        const std::string said = refusal({{"RABBITMQ_" + name, directory_ / "none"}});
        EXPECT_TRUE(said.starts_with("environment RABBITMQ_" + name + ": DIR/none")) << said;
        EXPECT_TRUE(said.ends_with("does not exist; create it, or unset the variable")) << said;
    }
    // rabbitmq-plugins creates this one.
    EXPECT_EQ(refusal({{"RABBITMQ_ENABLED_PLUGINS_FILE", directory_ / "none"}}), "no error");
}

TEST_F(ImageTest, AFailedMountStopsTheStart) {
    // Docker creates a directory in the place of a file that the host lacks.
    for (const std::string name : {"rabbitmq.conf", "advanced.config", "rabbitmq-env.conf"}) {
        const fs::path path = directory_ / "etc/rabbitmq" / name;
        fs::create_directories(path);
        EXPECT_EQ(refusal(), "DIR/etc/rabbitmq/" + name + ": Is a directory");
        fs::remove(path);
        fs::create_symlink("none", path);
        EXPECT_EQ(refusal(), "DIR/etc/rabbitmq/" + name + ": No such file or directory");
        fs::remove(path);
    }
}

TEST_F(ImageTest, APatternSelectsTheFilesOfADirectory) {
    put("more/a.cfg", "heartbeat = 7\n");
    put("more/b.conf", "heartbeat = 8\n");
    EXPECT_EQ(start({{"RABBITMQ_CONFIG_FILES", directory_ / "more/*.cfg"}}).heartbeat_s, 7);
    EXPECT_EQ(start({{"RABBITMQ_CONFIG_FILES", directory_ / "more"}}).heartbeat_s, 8);
}

TEST_F(ImageTest, CookieAndDefinitionsAreThereWithoutBeingNamed) {
    put("var/lib/rabbitmq/.erlang.cookie", "s3cret\n");
    const std::string definitions = put("etc/rabbitmq/definitions.json", "{}");
    Config config = start();
    EXPECT_EQ(config.cluster_formation.at("cluster.secret"), "s3cret");
    EXPECT_EQ(config.load_definitions, definitions);
    config = start({{"RABBITMQ_ERLANG_COOKIE", "mine"}});
    EXPECT_EQ(config.cluster_formation.at("cluster.secret"), "mine");
    put("etc/rabbitmq/rabbitmq.conf", "management.load_definitions = /other.json\n");
    EXPECT_EQ(start().load_definitions, "/other.json");
}

TEST_F(ImageTest, DataLiesInWhatIsMountedForRabbitmqs) {
    const Image image(directory_);
    const fs::path usual = directory_ / "var/lib/rabbitmq/leveret";
    EXPECT_EQ(image.data_dir(), usual);
    mount("/var/lib/rabbitmq/mnesia");
    EXPECT_EQ(image.data_dir(), directory_ / "var/lib/rabbitmq/mnesia/leveret");
    mount("/var/lib/rabbitmq/mnesia/rabbit@a");
    EXPECT_EQ(image.data_dir(), directory_ / "var/lib/rabbitmq/mnesia/rabbit@a/leveret");
    mount("/var/lib/rabbitmq/mnesia-old");
    EXPECT_EQ(image.data_dir(), usual);
}

TEST_F(ImageTest, DataOfAnEarlierStartIsFoundWhereItIs) {
    const fs::path earlier = directory_ / "var/lib/rabbitmq/leveret";
    const fs::path mine = directory_ / "mine";
    const std::map<std::string, std::string> environment{{"RABBITMQ_MNESIA_BASE", mine.string()}};
    EXPECT_EQ(start(environment).data_dir, mine);
    fs::create_directories(earlier / "journal");
    Config config = start(environment);
    EXPECT_EQ(config.data_dir, earlier);
    ASSERT_EQ(config.warnings.size(), 1u);
    EXPECT_EQ(
        shown(config.warnings[0]),
        "DIR/var/lib/rabbitmq/leveret has the data of an earlier start and is used; DIR/mine is "
        "empty. To move it there, stop the broker and: mkdir -p DIR/mine && cp -a "
        "DIR/var/lib/rabbitmq/leveret/. DIR/mine");
    // Who names it for Leveret means it.
    EXPECT_EQ(start({{"LEVERET_DATA_DIR", mine.string()}}).data_dir, mine);
    fs::create_directories(mine / "journal");
    config = start(environment);
    EXPECT_EQ(config.data_dir, mine);
    EXPECT_TRUE(config.warnings.empty());
}

TEST_F(ImageTest, RabbitmqEnvConfIsPartOfTheEnvironment) {
    put("etc/rabbitmq/rabbitmq-env.conf",
        "# a comment\n"
        "NODENAME=first@line\n"
        "NODENAME=hare@field   # and one more\n"
        "export RABBITMQ_NODE_PORT=\"5673\"\n"
        "BASE='/b c'\n"
        "  MNESIA_BASE=${BASE}/$NODENAME\n"
        "RABBITMQ_DEFAULT_USER=a\\ b\n"
        "SERVER_ERL_ARGS=\"$RABBITMQ_SERVER_ERL_ARGS -rabbit heartbeat 7\"\n"
        "ulimit -n 65536\n");
    const Config config = start({{"RABBITMQ_NODE_PORT", "1"}, {"RABBITMQ_NODENAME", ""}});
    EXPECT_EQ(config.node_name, "hare@field");
    EXPECT_EQ(config.listeners.front().port, 5673);
    EXPECT_EQ(config.data_dir, "/b c/hare@field");
    EXPECT_EQ(config.default_user.name, "a b");
    EXPECT_EQ(config.heartbeat_s, 7);
    EXPECT_EQ(start({{"RABBITMQ_NODENAME", "mine@h"}}).node_name, "mine@h");
}

TEST_F(ImageTest, AShellRunsRabbitmqEnvConf) {
    put("etc/rabbitmq/rabbitmq-env.conf",
        "\xef\xbb\xbfumask 0027\r\n"
        "NODENAME=hare@$(echo field | tr e E)\r\n"
        "if true; then NODE_PORT=${NODE_PORT:-1}; fi\n"
        "MNESIA_DIR=$MNESIA_BASE/a\n"
        "ERL_PATH=`no-such-program`\n"
        "NODE_IP_ADDRESS=\n"
        "echo noise\n");
    const mode_t before = ::umask(0);
    const Config config = start({{"NODE_PORT", "2"}, {"DEFAULT_USER", "not-in-the-file"}});
    EXPECT_EQ(::umask(before), 0027u);
    EXPECT_EQ(config.node_name, "hare@fiEld");
    EXPECT_EQ(config.listeners.front().port, 2);
    EXPECT_EQ(config.data_dir, "/var/lib/rabbitmq/mnesia/a");
    EXPECT_EQ(config.default_user.name, "guest");
    ASSERT_EQ(config.warnings.size(), 1u);
    EXPECT_TRUE(config.warnings[0].contains("a command has failed"));
}

TEST_F(ImageTest, RabbitmqEnvConfStopsTheStartIfAValueIsLost) {
    for (const std::string line :
         {"if true; then",
          "DEFAULT_PASS='s3cret",
          "exit 0",
          "NODE_IP_ADDRESS=$(s3cret)",
          "NODENAME=a@`s3cret`"}) {
        put("etc/rabbitmq/rabbitmq-env.conf", "\n" + line);
        const std::string said = refusal();
        EXPECT_TRUE(said.starts_with("DIR/etc/rabbitmq/rabbitmq-env.conf:")) << said;
        EXPECT_FALSE(said.contains("s3cret")) << said;
    }
}

TEST_F(ImageTest, RootRunsRabbitmqEnvConfAsItsOwner) {
    const std::string path = put("etc/rabbitmq/rabbitmq-env.conf", "NODENAME=$(id -u)@h\n");
    if (::geteuid() != 0 || ::chown(path.c_str(), 999, 999) != 0) GTEST_SKIP() << "needs root";
    EXPECT_EQ(start().node_name, "999@h");
}

TEST_F(ImageTest, ThePidFileIsWhereRabbitmqHasIt) {
    EXPECT_EQ(
        start({{"RABBITMQ_NODENAME", "rabbit@a"}}).pid_file,
        directory_ / "var/lib/rabbitmq/mnesia/rabbit@a.pid");
    EXPECT_EQ(
        start({{"RABBITMQ_NODENAME", "a@b"}, {"RABBITMQ_MNESIA_BASE", "/base"}}).pid_file,
        "/base/a@b.pid");
    EXPECT_EQ(start({{"RABBITMQ_MNESIA_DIR", "/dir"}}).pid_file, "/dir.pid");
    EXPECT_EQ(start({{"RABBITMQ_PID_FILE", "/p"}}).pid_file, "/p");
}

TEST(MountPoints, AreTheFifthWordOfEachLine) {
    EXPECT_EQ(
        mount_points("1 2 3:4 / /a rw - x y z\n5 6 7:8 /r /b\\040c\\134 ro master:1 - x y z\n\n"),
        (std::vector<fs::path>{"/a", "/b c\\"}));
}

}  // namespace
}  // namespace lvt::broker

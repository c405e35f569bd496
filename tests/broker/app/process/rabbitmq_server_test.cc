#include "broker/app/process/rabbitmq_server.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace lvt::broker {
namespace {

constexpr const char* kErlangs = "RABBITMQ_SERVER_START_ARGS";

/// The command line of `leveret`, then what is Erlang's.
std::string served(std::vector<std::string> words) {
    ::unsetenv(kErlangs);
    words.insert(words.begin(), "rabbitmq-server");
    std::vector<char*> argv;
    argv.reserve(words.size());
    for (std::string& word : words) argv.push_back(word.data());
    RabbitmqServerArguments arguments(static_cast<int>(argv.size()), argv.data());
    std::string out;
    for (int i = 0; i < arguments.argc(); ++i) out += std::string(arguments.argv()[i]) + " ";
    EXPECT_EQ(arguments.argv()[arguments.argc()], nullptr);
    const char* const erlangs = std::getenv(kErlangs);
    return out + "|" + (erlangs ? erlangs : "");
}

TEST(RabbitmqServer, IsServeUnderAnotherName) {
    EXPECT_TRUE(acts_as_rabbitmq_server("/usr/sbin/rabbitmq-server"));
    EXPECT_FALSE(acts_as_rabbitmq_server("leveret"));
    EXPECT_EQ(served({}), "leveret serve |");
    EXPECT_EQ(served({"-detached"}), "leveret serve --detached |");
    EXPECT_EQ(
        served({"--set", "heartbeat=30", "--data-dir=/d", "--ephemeral"}),
        "leveret serve --set heartbeat=30 --data-dir=/d --ephemeral |");
}

TEST(RabbitmqServer, ErlangsArgumentsGoIntoTheEnvironment) {
    EXPECT_EQ(
        served({"-rabbit", "heartbeat", "30", "+P", "1000", "--set", "a=b", "-detached"}),
        "leveret serve --set a=b --detached |-rabbit heartbeat 30 +P 1000");
    EXPECT_EQ(served({"start"}), "leveret serve |start");
}

}  // namespace
}  // namespace lvt::broker

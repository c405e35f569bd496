#include "broker/net/io/name_resolver.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

namespace lvt::broker {
namespace {

using Addresses = std::vector<std::string>;

TEST(NameResolver, TellsOnTheLoopInOrder) {
    EventLoop loop;
    NameResolver resolver(loop, [](const std::string& host) { return Addresses{host + "!"}; });
    Addresses told;
    for (const char* const host : {"a", "b"}) {
        resolver.resolve(host, [&](const Addresses& found) {
            told.push_back(found.at(0));
            if (told.size() == 2) loop.stop();
        });
    }
    loop.run();
    EXPECT_EQ(told, (Addresses{"a!", "b!"}));
}

TEST(NameResolver, KnowsNumericAddresses) {
    EXPECT_EQ(NameResolver::system_addresses("127.0.0.1"), Addresses{"127.0.0.1"});
}

TEST(NameResolver, StopWaitsForNoLookUp) {
    // Whatever the look-up touches lives as long as it does.
    struct Silence {
        std::promise<void> asked;
        std::promise<void> answer;
    };
    const auto silence = std::make_shared<Silence>();
    bool told = false;
    {
        EventLoop loop;
        NameResolver resolver(loop, [silence](const std::string&) {
            silence->asked.set_value();
            silence->answer.get_future().wait();
            return Addresses{};
        });
        resolver.resolve("a", [&](const Addresses&) { told = true; });
        silence->asked.get_future().wait();
        resolver.stop();
    }
    silence->answer.set_value();
    // The look-up has let go of it.
    while (silence.use_count() > 1) std::this_thread::yield();
    EXPECT_FALSE(told);
}

}  // namespace
}  // namespace lvt::broker

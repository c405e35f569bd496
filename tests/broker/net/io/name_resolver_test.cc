#include "broker/net/io/name_resolver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

namespace lvt::broker {
namespace {

using Addresses = std::vector<std::string>;

/// It lives as long as any lookup. Names that begin with "slow" block until `answer` is set.
struct SlowNames {
    static HostLookup lookup(std::shared_ptr<SlowNames> names) {
        return [names = std::move(names)](const std::string& host) -> Result<Addresses> {
            ++names->asked;
            if (host.starts_with("slow")) names->answered.wait();
            return Addresses{host + "!"};
        };
    }

    std::atomic<std::size_t> asked = 0;
    std::promise<void> answer;
    std::shared_future<void> answered = answer.get_future();
};

TEST(NameResolver, ASlowNameDelaysNoOtherAndIsAskedForOnce) {
    const auto names = std::make_shared<SlowNames>();
    EventLoop loop;
    NameResolver resolver(loop, SlowNames::lookup(names));
    Addresses told;
    for (const char* const host : {"slow", "slow", "quick"})
        resolver.resolve(host, [&](const Addresses& found) { told.push_back(found.at(0)); });
    loop.run_until([&] { return told.size() == 1; });
    names->answer.set_value();
    loop.run_until([&] { return told.size() == 3; });
    EXPECT_EQ(told, (Addresses{"quick!", "slow!", "slow!"}));
    EXPECT_EQ(names->asked, 2U);
}

TEST(NameResolver, NamesBeyondItsLimitWaitForAThread) {
    const auto names = std::make_shared<SlowNames>();
    EventLoop loop;
    NameResolver resolver(loop, SlowNames::lookup(names));
    std::size_t told = 0;
    for (std::size_t i = 0; i < NameResolver::kLookupsMax + 3; ++i)
        resolver.resolve("slow" + std::to_string(i), [&](const Addresses&) { ++told; });
    EXPECT_LE(names->asked, NameResolver::kLookupsMax);
    names->answer.set_value();
    loop.run_until([&] { return told == NameResolver::kLookupsMax + 3; });
}

TEST(NameResolver, ItsEndWaitsForNoLookUp) {
    const auto names = std::make_shared<SlowNames>();
    bool told = false;
    {
        EventLoop loop;
        NameResolver resolver(loop, SlowNames::lookup(names));
        resolver.resolve("slow", [&](const Addresses&) { told = true; });
    }
    names->answer.set_value();
    while (names.use_count() > 1) std::this_thread::yield();
    EXPECT_FALSE(told);
}

}  // namespace
}  // namespace lvt::broker

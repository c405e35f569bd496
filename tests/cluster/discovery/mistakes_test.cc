// What is said of a setting that makes no sense.
#include "cluster/discovery/registry.h"

#include <gtest/gtest.h>

namespace lvt::discovery {
namespace {

class NoLog final : public LogSink {
public:
    void write(LogLevel, std::string_view) override {}
    bool enabled(LogLevel) const override { return false; }
};

struct Mistake {
    const char* mechanism;
    const char* key;
    const char* value;
};

class Mistakes : public testing::TestWithParam<Mistake> {};

TEST_P(Mistakes, AreNamedWithoutThePasswordInThem) {
    const auto [mechanism, name, value] = GetParam();
    const std::string key = std::string("cluster_formation.") + name;
    NoLog log;
    const SystemClock clock;
    SystemRandom random;
    const auto made = make_discovery(
        {{"cluster_formation.peer_discovery_backend", mechanism},
         {"cluster_formation.dns.hostname", "h"},
         {"cluster_formation.marathon.app_id", "/a"},
         {key, value}},
        {{"1", "rabbit@h", "h", 25672, false}, {}, log, clock, random});
    ASSERT_TRUE(made.has_error());
    const std::string& said = made.error().message;
    EXPECT_NE(said.find(key.substr(0, key.rfind('.'))), std::string::npos) << said;
    EXPECT_NE(said.find(":******@"), std::string::npos) << said;
    EXPECT_EQ(said.find("s3cret"), std::string::npos) << said;
}

INSTANTIATE_TEST_SUITE_P(
    All, Mistakes,
    testing::Values(
        Mistake{"etcd", "etcd.endpoints.1", "http://root:s3cret@e:2379"},
        Mistake{"etcd", "etcd.endpoints.1", "root:s3cret@e:2379"},
        Mistake{"etcd", "etcd.port", "root:s3cret@e:2379"},
        Mistake{"consul", "consul.host", "http://root:s3cret@c:8500"},
        Mistake{"marathon", "marathon.endpoints.1", "root:s3cret@m:8080"},
        Mistake{"aws", "aws.endpoint.ec2", "root:s3cret@a"},
        Mistake{"dns", "dns.servers.1", "root:s3cret@d"},
        Mistake{"classic_config", "classic_config.nodes.1", "http://root:s3cret@n:x"}));

}  // namespace
}  // namespace lvt::discovery

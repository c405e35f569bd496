#include "broker/app/feature_list.h"

#include "broker/app/services/features.h"
#include "broker/logins/feature.h"
#include "broker/mqtt/feature.h"
#include "broker/sqs/feature.h"
#include "broker/stomp/feature.h"
#include "broker/testkit/feature.h"

#include <mutex>

namespace lvt::broker {

void install_built_in_features(std::span<const Feature* const> extra) {
    static std::once_flag once;
    std::call_once(once, [extra] {
        std::vector<const Feature*> all{
            &kLoginsFeature,
            &kLdapFeature,
            &kDiscoveryFeature,
            &kHttpApiFeature,
            &kMetricsFeature,
            &kSqsFeature,
            &kLinksFeature,
            &kMqttFeature,
            &kStompFeature,
        };
        all.insert(all.end(), extra.begin(), extra.end());
        // The kit comes last, because it observes the others.
        all.push_back(&kKitFeature);
        install_features(std::move(all));
    });
}

}  // namespace lvt::broker

// Replaces link_service.cc in a build without links.
#include "broker/app/services/features.h"
#include "broker/config/feature.h"
#include "broker/core/definitions/link_records.h"
#include "broker/service/service.h"

namespace lvt::broker {
namespace {

/// Warns once if the data directory or the cluster has links.
class AbsentLinkService final : public Service {
public:
    explicit AbsentLinkService(NodeContext& node) : node_(node) {}

    void on_change() override {
        if (has_warned_ || !has_link_records(node_.core->topology())) return;
        has_warned_ = true;
        node_.log.log(
            LogLevel::warning, "the stored links do not run: {}", missing_part("LEVERET_LINKS"));
    }

private:
    NodeContext& node_;
    bool has_warned_ = false;
};

}  // namespace

std::unique_ptr<Service> make_link_service(NodeContext& node) {
    return std::make_unique<AbsentLinkService>(node);
}

}  // namespace lvt::broker

#include "broker/core/api/message_stats.h"

namespace lvt::broker {

DeliveryStats& DeliveryStats::operator+=(const DeliveryStats& other) {
    deliver += other.deliver;
    deliver_no_ack += other.deliver_no_ack;
    get += other.get;
    get_no_ack += other.get_no_ack;
    get_empty += other.get_empty;
    ack += other.ack;
    redeliver += other.redeliver;
    return *this;
}

PublishStats& PublishStats::operator+=(const PublishStats& other) {
    publish += other.publish;
    confirm += other.confirm;
    return_unroutable += other.return_unroutable;
    drop_unroutable += other.drop_unroutable;
    return *this;
}

DeliveryStats VhostStats::all_deliveries() const {
    DeliveryStats all;
    for (const DeliveryStats& of_type : deliveries) all += of_type;
    return all;
}

VhostStats& VhostStats::operator+=(const VhostStats& other) {
    publishes += other.publishes;
    received_confirm += other.received_confirm;
    routed += other.routed;
    for (std::size_t i = 0; i < deliveries.size(); ++i) deliveries[i] += other.deliveries[i];
    closed_recv_oct += other.closed_recv_oct;
    closed_send_oct += other.closed_send_oct;
    return *this;
}

}  // namespace lvt::broker

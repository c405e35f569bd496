#include "broker/core/api/queue_role.h"

#include "broker/core/api/queue_names.h"
#include "broker/core/api/tables.h"

namespace lvt::broker {

QueueRole role_of(ByteView name, const amqp::Table& arguments, bool is_stream) {
    const auto has = [&arguments](ByteView argument) {
        return arguments.find(argument).value_or(amqp::FieldValue{});
    };
    const ByteView purpose = has(kPurposeArgument).string().value_or("");
    if (purpose == kParkingPurpose) return QueueRole::parking;
    if (name.starts_with(kShovelQueuePrefix) && arguments.find(kShovelNameArgument))
        return purpose == kEventsPurpose ? QueueRole::shovel_events : QueueRole::shovel_source;
    if (is_stream) return QueueRole::plain;
    if (purpose == kFederationPurpose) return QueueRole::federation;
    if (is_table_name(name)) return QueueRole::table;
    if (name.starts_with(kSessionQueuePrefix)) {
        const bool is_clean =
            name.ends_with(kSharedQueueSuffix) &&
            has("x-expires").integer() == std::int64_t{kCleanGroupExpirySeconds} * 1000;
        return is_clean ? QueueRole::clean_group : QueueRole::subscriber;
    }
    return name.ends_with(kFifoSuffix) ? QueueRole::fifo : QueueRole::plain;
}

}  // namespace lvt::broker

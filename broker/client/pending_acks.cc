#include "broker/client/pending_acks.h"

#include "protocol/amqp/properties.h"
#include "protocol/amqp/table.h"

#include <string>

namespace lvt::api {

namespace {

/// The width of an integer is not part of an ID.
std::optional<Bytes> deduplication_id_in(ByteView headers) {
    const auto id = amqp::TableView(headers).find("x-deduplication-header");
    if (!id) return std::nullopt;
    const auto number = id->integer();
    return number ? std::to_string(*number) : Bytes(id->raw);
}

}  // namespace

std::shared_ptr<const void> PendingAcks::add(ByteView properties) {
    const auto headers = amqp::Properties(properties).headers();
    if (!headers) return nullptr;
    const std::optional<Bytes> id = deduplication_id_in(*headers);
    const auto entry = id ? ids_->insert(*id) : ids_->end();
    std::shared_ptr<const void> ack(ids_.get(), [ids = ids_, entry](const void*) {
        if (entry != ids->end()) ids->erase(entry);
    });
    last_ = ack;
    return ack;
}

std::optional<PendingAcks::Wait> PendingAcks::wait_of(ByteView properties, Milliseconds until) {
    if (last_.expired()) return std::nullopt;
    const auto headers = amqp::Properties(properties).headers();
    if (!headers) return std::nullopt;
    if (const auto id = deduplication_id_in(*headers); id && ids_->contains(*id))
        return Wait{last_, Milliseconds::max()};
    if (awaited_.expired()) {
        awaited_ = last_;
        awaited_until_ = until;
    }
    return Wait{last_, awaited_until_};
}

}  // namespace lvt::api

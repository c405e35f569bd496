#include "broker/core/context/command_order.h"

#include <limits>

namespace lvt::broker {

CommandOrder::Place& CommandOrder::Place::operator=(Place&& other) noexcept {
    leave();
    order_ = std::exchange(other.order_, nullptr);
    connection_ = other.connection_;
    number_ = other.number_;
    channel_ = other.channel_;
    is_publish_ = other.is_publish_;
    // A command that moves goes on waiting.
    has_run_ = false;
    return *this;
}

void CommandOrder::Place::leave() {
    if (order_) std::exchange(order_, nullptr)->remove(*this);
}

CommandOrder::Place* CommandOrder::running_in(Sender sender) const {
    const bool is_its = running_ && running_->order_ &&
                        running_->connection_ == sender.connection &&
                        running_->channel_ == sender.channel;
    return is_its ? running_ : nullptr;
}

CommandOrder::Verdict CommandOrder::judge(Sender sender) const {
    const Place* const place = running_in(sender);
    const auto found = connections_.find(sender.connection);
    if (found == connections_.end()) return place ? Verdict::requeue : Verdict::apply;
    const Connection& connection = found->second;
    const std::uint64_t number = place ? place->number_ : std::numeric_limits<std::uint64_t>::max();
    // A requeue waits too, or a blocked worker would get the same job again and again.
    if (connection.has_publish_before(number)) return Verdict::wait;
    const bool is_sound =
        place ? connection.sound_acks.contains(number) : connection.losses.empty();
    return is_sound ? Verdict::apply : Verdict::requeue;
}

CommandOrder::Place CommandOrder::keep(Sender sender, Roles roles) {
    Place* const place = running_in(sender);
    return place ? std::move(*place) : append(sender, roles);
}

CommandOrder::Place CommandOrder::append(Sender sender, Roles roles) {
    Place place;
    if ((!roles.is_publish && !roles.is_ack) || !sender.is_ordered) return place;
    place.order_ = this;
    place.connection_ = sender.connection;
    place.number_ = ++last_number_;
    place.channel_ = sender.channel;
    place.is_publish_ = roles.is_publish;
    Connection& connection = connections_[place.connection_];
    if (roles.is_publish) connection.publishes.insert(place.number_);
    if (roles.is_ack && connection.losses.empty()) connection.sound_acks.insert(place.number_);
    return place;
}

void CommandOrder::remove(const Place& place) {
    const auto found = connections_.find(place.connection_);
    if (found == connections_.end()) return;
    Connection& connection = found->second;
    std::set<std::uint64_t>& sound = connection.sound_acks;
    sound.erase(place.number_);
    connection.held.erase(place.number_);
    if (connection.publishes.erase(place.number_) > 0) {
        if (!place.has_run_) sound.erase(sound.upper_bound(place.number_), sound.end());
        if (!connection.held.empty()) released_.insert(place.connection_);
    }
    erase_if_idle(found);
}

void CommandOrder::erase_if_idle(Connections::iterator connection) {
    const Connection& one = connection->second;
    if (one.publishes.empty() && one.sound_acks.empty() && one.held.empty() && one.losses.empty())
        connections_.erase(connection);
}

void CommandOrder::hold(const ChannelKey& channel, const Place& place) {
    connections_[place.connection_].held[place.number_] = channel;
}

std::optional<ChannelKey> CommandOrder::take_released(std::uint64_t connection) {
    const auto found = connections_.find(connection);
    if (found == connections_.end()) return std::nullopt;
    auto& held = found->second.held;
    if (held.empty() || found->second.has_publish_before(held.begin()->first)) return std::nullopt;
    return held.extract(held.begin()).mapped();
}

std::optional<ChannelKey> CommandOrder::take_released() {
    for (; !released_.empty(); released_.erase(released_.begin()))
        if (const auto channel = take_released(*released_.begin())) return channel;
    return std::nullopt;
}

void CommandOrder::lose_running(Sender sender) {
    if (Place* const place = running_in(sender)) place->has_run_ = false;
}

void CommandOrder::begin_loss(Sender sender) {
    if (!sender.is_ordered) return;
    lose_running(sender);
    connections_[sender.connection].losses.insert(sender.channel);
}

void CommandOrder::end_loss(Sender sender) {
    const auto found = connections_.find(sender.connection);
    if (found == connections_.end()) return;
    found->second.losses.erase(sender.channel);
    erase_if_idle(found);
}

}  // namespace lvt::broker

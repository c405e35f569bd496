#include "broker/links/transfer/held_messages.h"

#include "broker/links/transfer/carried_message.h"
#include "protocol/amqp/properties.h"

#include <algorithm>

namespace lvt::broker {

void HeldMessages::add(HeldMessage&& one) {
    if (empty()) note_moved();
    one.bytes = sizeof one + one.message.properties.size() + one.message.body.size();
    if (one.message.original_properties) one.bytes += one.message.original_properties->size();
    bytes_ += one.bytes;
    context_.held_bytes += one.bytes;
    all_.push_back(std::move(one));
}

void HeldMessages::remove_first() {
    release(all_.front());
    all_.pop_front();
}

void HeldMessages::keep(std::size_t count) {
    for (; all_.size() > count; all_.pop_back()) release(all_.back());
}

void HeldMessages::remove_if(bool (*has_left)(const HeldMessage&)) {
    for (const HeldMessage& one : all_)
        if (has_left(one)) release(one);
    std::erase_if(all_, has_left);
}

void HeldMessages::release(const HeldMessage& one) {
    const std::uint64_t spilled = one.message.is_spilled() ? one.message.body_size() : 0;
    bytes_ -= one.bytes;
    spilled_bytes_ -= spilled;
    context_.held_bytes -= one.bytes - spilled;
}

const CarriedMessage* HeldMessages::first() const {
    const auto first = std::ranges::find_if(
        all_, [](const HeldMessage& one) { return one.state != HeldMessage::State::confirmed; });
    return first == all_.end() ? nullptr : &first->message;
}

bool HeldMessages::has_other_than_first(TransferRefusal refusal) const {
    const CarriedMessage* const refused = first();
    if (!refused) return false;
    const auto headers = amqp::Properties(refused->properties).headers();
    return std::ranges::any_of(all_, [&](const HeldMessage& one) {
        const CarriedMessage& other = one.message;
        if (other.exchange != refused->exchange || other.routing_key != refused->routing_key)
            return true;
        if (refusal == TransferRefusal::unroutable)
            return amqp::Properties(other.properties).headers() != headers;
        return other.properties != refused->properties || other.body_size() < refused->body_size();
    });
}

bool HeldMessages::has_much_smaller_than_first() const {
    const CarriedMessage* const refused = first();
    return refused && std::ranges::any_of(all_, [&](const HeldMessage& one) {
               return one.state == HeldMessage::State::waiting &&
                      2 * one.message.body_size() < refused->body_size();
           });
}

bool HeldMessages::has_expiring() const {
    return std::ranges::any_of(all_, [](const HeldMessage& one) {
        return amqp::Properties(one.message.properties).expiration().has_value();
    });
}

bool HeldMessages::spill() {
    // A smaller body takes less memory than the record of its place on disk.
    constexpr std::size_t kSpilledBodyMin = 128;
    for (HeldMessage& one : all_) {
        const std::size_t size = one.message.body.size();
        if (size < kSpilledBodyMin) continue;
        if (!spill_body(one.message, spill_file_)) return false;
        spilled_bytes_ += size;
        context_.held_bytes -= size;
    }
    return true;
}

bool HeldMessages::load(HeldMessage& one) {
    const std::uint64_t size = one.message.body_size();
    if (!load_body(one.message)) return false;
    spilled_bytes_ -= size;
    context_.held_bytes += size;
    return true;
}

}  // namespace lvt::broker

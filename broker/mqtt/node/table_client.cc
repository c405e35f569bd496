#include "broker/mqtt/node/table_client.h"

#include "broker/core/api/tables.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

constexpr ChannelId kWriteChannel{1};
constexpr std::size_t kRunningJobsMax = 256;

}  // namespace

TableClient::Link& TableClient::link_of(const Bytes& vhost) {
    Link*& open = open_links_[vhost];
    if (open) return *open;
    SessionId id{first_slot_, ++last_epoch_};
    while (links_.contains(id.slot)) ++id.slot;
    open = &links_.try_emplace(id.slot, vhost, id, commands_).first->second;
    LoginRequest login;
    login.internal = login.owner = true;
    login.peer = "the MQTT service";
    login.traits = {
        .uses_tables = true, .has_will = true, .resends_publishes = true, .chooses_prefetch = true};
    open->core.log_in(std::move(login));
    open->core.open_vhost({vhost, {}, UINT16_MAX, 0, 0});
    return *open;
}

void TableClient::submit_write(
    Link& link, ChannelId channel, std::uint64_t seqno, MessagePtr entry) {
    WriteTable command{link.core.id(), channel, seqno, std::move(entry)};
    command.is_for_will = true;
    link.core.submit(std::move(command));
}

void TableClient::write(const Bytes& vhost, MessagePtr entry, Done done) {
    Link& link = link_of(vhost);
    link.core.open_channel(kWriteChannel);
    submit_write(link, kWriteChannel, done ? ++link.last_seqno : 0, std::move(entry));
    if (done) link.writes.emplace(link.last_seqno, std::move(done));
}

void TableClient::publish_will(
    const Bytes& vhost, MessagePtr will, MessagePtr retained, Done done) {
    Link& link = link_of(vhost);
    link.waiting.push_back(
        {nullptr, nullptr, std::move(will), std::move(retained), std::move(done)});
    start_jobs(link);
}

void TableClient::read(
    const Bytes& vhost, ByteView table, ByteView filter, ByteView owner, Visit visit, Done done) {
    Link& link = link_of(vhost);
    link.waiting.push_back(
        {read_table(table, "mqtt-table", filter, owner),
         std::move(visit),
         {},
         {},
         std::move(done)});
    start_jobs(link);
}

void TableClient::start_jobs(Link& link) {
    ChannelId channel = kWriteChannel;
    while (!link.waiting.empty() && link.jobs.size() < kRunningJobsMax) {
        do {
            channel = ChannelId(static_cast<std::uint16_t>(channel.value() + 1));
        } while (link.jobs.contains(channel) || link.core.unanswered_closes(channel) > 0);
        Job& job = link.jobs[channel] = std::move(link.waiting.front());
        link.waiting.pop_front();
        link.core.open_channel(channel);
        if (job.read) link.core.submit(Consume{link.core.id(), channel, 1, std::move(job.read)});
        if (job.will)
            link.core.submit(
                PublishWill{
                    link.core.id(), channel, false, ++job.unconfirmed, std::move(job.will)});
        if (job.retained) submit_write(link, channel, ++job.unconfirmed, std::move(job.retained));
    }
}

void TableClient::finish_job(Link& link, ChannelId channel, bool has_succeeded) {
    const auto job = link.jobs.extract(channel);
    if (job.empty()) return;
    if (link.core.is_open(channel)) link.core.close_channel(channel);
    start_jobs(link);
    job.mapped().done(has_succeeded);
}

void TableClient::hold(const Bytes& vhost) { ++holds_[vhost]; }

void TableClient::release(const Bytes& vhost) {
    if (--holds_[vhost] > 0) return;
    holds_.erase(vhost);
    const auto open = open_links_.find(vhost);
    if (is_stopping_ && open != open_links_.end()) close(*open->second);
}

bool TableClient::has_idle_sessions() const {
    return std::ranges::any_of(
        open_links_, [this](const auto& one) { return !holds_.contains(one.first); });
}

void TableClient::close_idle_sessions() {
    for (const auto& [vhost, link] : std::map(open_links_))
        if (link->is_idle() && !holds_.contains(vhost)) close(*link);
}

/// The core still runs the writes that it has got. Their functions are called at SessionClosed.
void TableClient::close(Link& link) {
    if (!link.core.is_active()) return;
    open_links_.erase(link.vhost);
    link.core.close({});
}

void TableClient::on_effects(EffectBatch& effects) {
    for (const LaneEffect& effect : effects) {
        const SessionId id = session_of(effect);
        const auto found = links_.find(id.slot);
        if (found == links_.end() || found->second.core.id() != id) continue;
        Link& link = found->second;
        link.core.observe(effect);
        if (link.core.is_active()) on_effect(link, effect);
        if (link.core.is_known()) continue;
        const auto closed = links_.extract(found);
        for (const auto& [seqno, done] : closed.mapped().writes) done(false);
        for (const auto& [channel, job] : closed.mapped().jobs) job.done(false);
        for (const Job& job : closed.mapped().waiting) job.done(false);
    }
}

void TableClient::on_effect(Link& link, const LaneEffect& effect) {
    if (const auto* const confirm = std::get_if<Confirm>(&effect)) {
        on_confirm(link, *confirm);
    } else if (const auto* const entry = std::get_if<Deliver>(&effect)) {
        const auto job = link.jobs.find(entry->channel);
        if (job == link.jobs.end()) return;
        if (entry->message->body().empty() || !job->second.visit(*entry->message))
            finish_job(link, entry->channel, true);
    } else if (const auto* const cancelled = std::get_if<ConsumerCancelled>(&effect)) {
        finish_job(link, cancelled->channel, false);
    } else if (const auto* const failed = std::get_if<ChannelFailed>(&effect)) {
        if (failed->channel != kWriteChannel) return finish_job(link, failed->channel, false);
        for (const auto& [seqno, done] : std::exchange(link.writes, {})) done(false);
    } else if (const auto* const ended = std::get_if<SessionFailed>(&effect)) {
        const bool stops = ended->error->text.ends_with("'shutdown'");
        is_stopping_ |= stops;
        if (!stops || !link.core.is_open() || !holds_.contains(link.vhost)) close(link);
    }
}

void TableClient::on_confirm(Link& link, const Confirm& confirm) {
    if (confirm.channel == kWriteChannel) {
        for (std::uint64_t seqno = confirm.first; seqno <= confirm.last; ++seqno)
            if (const auto write = link.writes.extract(seqno)) write.mapped()(!confirm.nack);
        return;
    }
    const auto found = link.jobs.find(confirm.channel);
    if (found == link.jobs.end()) return;
    Job& job = found->second;
    job.is_rejected |= confirm.nack;
    job.unconfirmed -= confirm.last - confirm.first + 1;
    if (job.unconfirmed == 0) finish_job(link, confirm.channel, !job.is_rejected);
}

CommandBatch TableClient::take_commands() {
    for (const auto& [vhost, link] : open_links_) link->core.end_of_turn();
    return std::exchange(commands_, {});
}

}  // namespace lvt::broker::mqtt

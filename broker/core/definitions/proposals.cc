#include "broker/core/definitions/proposals.h"

#include "broker/core/topology/definition_size.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/replicate_parameter.h"
#include "protocol/base/byte_writer.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

/// This limit leaves a margin below the capacity of an entry in the group's log.
constexpr std::size_t kProposalBytesMax = cluster::kEntryBytesMax - 4096;

// A proposal has this format in the group's log, which must not change:
//   u8 format version (2) | u8 FeatureLevel | u8 require | { u32 length, command } *
// Version 1 has no level.
constexpr std::uint8_t kProposalFormat = 2;
constexpr std::size_t kProposalHeaderBytes = 3;

Bytes begin_proposal(ChangeDefinitions::Require require) {
    Bytes out;
    ByteWriter writer(out);
    writer.u8(kProposalFormat);
    writer.u8(static_cast<std::uint8_t>(kFeatureLevel));
    writer.u8(static_cast<std::uint8_t>(require));
    return out;
}

FeatureLevel read_level(std::uint8_t format, ByteReader& in) {
    return format == kProposalFormat ? static_cast<FeatureLevel>(in.u8()) : FeatureLevel::v0_2;
}

}  // namespace

ByteView parameter_of(const Topology& topology, ByteView name) {
    const auto found = topology.global_parameters().find(name);
    return found == topology.global_parameters().end() ? ByteView() : found->second;
}

ChangeDefinitions expecting(ByteView name, ByteView value, MetadataCommand change) {
    return {
        {PutGlobalParameter{Bytes(name), Bytes(value)}, std::move(change)},
        ChangeDefinitions::Require::expected};
}

void check_expectation(const Topology& topology, ChangeDefinitions& request) {
    if (request.require != ChangeDefinitions::Require::expected) return;
    request.require = ChangeDefinitions::Require::nothing;
    std::vector<MetadataCommand>& commands = request.commands;
    const auto* const expected =
        commands.empty() ? nullptr : std::get_if<PutGlobalParameter>(&commands.front());
    const bool is_met = expected && parameter_of(topology, expected->name) == expected->value;
    commands.erase(commands.begin(), is_met ? std::next(commands.begin()) : commands.end());
}

Result<ChangeDefinitions> decode_proposal(ByteView bytes) {
    ByteReader in(bytes);
    const std::uint8_t format = in.u8();
    const FeatureLevel level = read_level(format, in);
    ChangeDefinitions out;
    out.require = static_cast<ChangeDefinitions::Require>(in.u8());
    if (!in.ok() || format == 0 || format > kProposalFormat || level > kFeatureLevel ||
        out.require > ChangeDefinitions::Require::expected)
        return Error{
            ErrorKind::unsupported, fmt::format("metadata proposal of version {}", format)};
    LVT_TRY_ASSIGN(out.commands, read_commands(in, "metadata proposal"));
    return out;
}

FeatureLevel level_of_proposal(ByteView bytes) {
    ByteReader in(bytes);
    const std::uint8_t format = in.u8();
    return read_level(format, in);
}

std::uint64_t Proposals::propose(const ChangeDefinitions& request, Proposal::Action action) {
    AddedSize added(core_.topology);
    std::uint64_t reserved = 0;
    const bool can_fail = std::holds_alternative<Proposal::Client>(action) ||
                          std::holds_alternative<Proposal::AnswerAdmin>(action);
    const auto submit = [&](Bytes bytes, Proposal::Action what) {
        core_.output.proposals.push_back({++last_number_, std::move(bytes)});
        pending_.push_back(
            {last_number_, core_.now.monotonic + kProposalTimeout, std::move(what), request.user});
        pending_.back().can_fail = can_fail;
        const std::uint64_t before = std::exchange(reserved, added.bytes());
        core_.pinned.reserve_for_definitions(pending_.back().memory, reserved - before);
    };
    Bytes bytes = begin_proposal(request.require);
    const auto add = [&](const MetadataCommand& command) {
        const Bytes encoded = encode_metadata(command);
        if (bytes.size() + encoded.size() + 4 > kProposalBytesMax &&
            bytes.size() > kProposalHeaderBytes) {
            // A request that is too large for one entry is split. The last part triggers the reply.
            submit(std::exchange(bytes, begin_proposal(request.require)), Proposal::Nothing{});
        }
        ByteWriter(bytes).long_string(encoded);
        added.add(command);
    };
    for (const MetadataCommand& command : request.commands) {
        add(command);
        // An exchange is replicated from its first message on.
        const auto* const exchange = std::get_if<PutExchange>(&command);
        if (exchange == nullptr) continue;
        const Replicate which = replicate_in_force(core_.topology, core_.options.replicate);
        if (const auto delays = place_delay_queue(core_.topology, which, *exchange)) add(*delays);
    }
    submit(std::move(bytes), std::move(action));
    return last_number_;
}

Proposal::Action Proposals::withdraw(Proposal& proposal) {
    core_.output.proposals.push_back(
        {proposal.number, begin_proposal(ChangeDefinitions::Require::nothing)});
    proposal.can_fail = false;
    proposal.memory.clear();
    return std::exchange(proposal.action, Proposal::Nothing{});
}

Proposal Proposals::take_first() {
    Proposal first = std::move(pending_.front());
    pending_.pop_front();
    return first;
}

}  // namespace lvt::broker

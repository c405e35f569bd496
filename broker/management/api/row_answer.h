// Builds responses that list rows, between the core's turns and on the core's thread.
#pragma once

#include "broker/http/parted_answer.h"
#include "broker/management/api/gzip.h"
#include "broker/management/api/ordered_source.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

/// Builds the rows of a source in slices, and sends them as the response.
template <class Source>
class RowAnswer final : public http::PartedAnswer {
public:
    using Sink = RowSink<typename Source::Row>;

    RowAnswer(CallPtr call, Source source, Sink sink, std::optional<MemberArrays> others)
        : PartedAnswer(
              [call](http::MakeResponse make) { call->respond(std::move(make)); }, call->api.post,
              "application/json"),
          call_(std::move(call)),
          source_(std::move(source)),
          sink_(std::move(sink)),
          others_(std::move(others)),
          first_bytes_(accepts_gzip(call_->request) ? kPackedBytes : kPartBytes) {}

    void write_next_part() override {
        const bool more = source_.resume(sink_);
        if (!begun() && !call_->make_room(sink_.taken_bytes() + more_text())) return;
        if (sink_.fault()) return call_->fail(400, sink_.fault()->error, sink_.fault()->reason);
        if (!more) {
            if (sink_.keeps_all()) return std::move(sink_).answer(*call_, std::move(others_));
            return end(sink_.take_end());
        }
        sink_.next_slice();
        if (!sink_.keeps_all() && sink_.text_bytes() >= (begun() ? kPartBytes : first_bytes_))
            return give(sink_.take_text());
        resume_later();
    }

private:
    /// Rows up to this size are sent as one response, which gzip shrinks to a twentieth. Parts of
    /// longer ones are not compressed.
    static constexpr std::size_t kPackedBytes = 1024 * 1024;

    /// Returns the number of bytes written since the last call.
    std::uint64_t more_text() {
        if (sink_.keeps_all()) return 0;
        const std::size_t before = std::exchange(text_bytes_, sink_.text_bytes());
        return text_bytes_ - before;
    }

    CallPtr call_;
    Source source_;
    Sink sink_;
    std::optional<MemberArrays> others_;
    const std::size_t first_bytes_;
    std::size_t text_bytes_ = 0;
};

/// `others` holds the rows of the other members.
template <class Source>
void answer_from(
    const CallPtr& call, Source source, RowSink<typename Source::Row> sink,
    std::optional<MemberArrays> others = std::nullopt) {
    if constexpr (FoundAgain<typename Source::Row>) {
        if (sink.wants_order()) {
            OrderedSource<Source> ordered(call->api.core, std::move(source), sink.shape());
            const auto answer = std::make_shared<RowAnswer<OrderedSource<Source>>>(
                call, std::move(ordered), std::move(sink), std::nullopt);
            return answer->write_next_part();
        }
    }
    // The other members' text will be parsed into values, which take more memory.
    constexpr std::uint64_t kValueBytesPerTextByte = 4;
    std::uint64_t others_bytes = 0;
    if (others)
        for (const std::string& one : *others) others_bytes += one.size();
    if (!call->make_room(others_bytes * kValueBytesPerTextByte)) return;
    const bool keeps_rows = sink.keeps_rows();
    const auto answer = std::make_shared<RowAnswer<Source>>(
        call, std::move(source), std::move(sink), std::move(others));
    if (!keeps_rows) return answer->write_next_part();
    call->api.whole_lists->enter(call->api.post, [call, answer](TurnQueue::Turn turn) {
        call->turn = std::move(turn);
        answer->write_next_part();
    });
}

/// Concatenates several sources of rows, for example one per virtual host.
template <class Source>
struct Sources {
    using Row = typename Source::Row;
    std::vector<Source> sources;
    std::size_t at = 0;

    template <class Sink>
    bool resume(Sink& sink) {
        for (; at < sources.size(); ++at)
            if (sources[at].resume(sink)) return true;
        return false;
    }
};

/// Responds with the rows of a source. In a cluster, it adds the other members' rows if each node
/// has its own.
template <class Source>
void answer_rows(
    const CallPtr& call, Source source,
    typename RowSink<typename Source::Row>::Keep keep = nullptr) {
    using Sink = RowSink<typename Source::Row>;
    const auto run = [call, source = std::move(source), keep = std::move(keep)](
                         std::vector<MemberSaid>* others) {
        Sink all(*call, keep, others);
        std::optional<MemberArrays> arrays;
        if (others) arrays = arrays_of(*others);
        answer_from(call, source, std::move(all), std::move(arrays));
    };
    if (!kOfEachNode<typename Source::Row> || !call->is_of_all()) return run(nullptr);
    call->ask_members(std::nullopt, [run](std::vector<MemberSaid> others) { run(&others); });
}

/// Responds with the rows of these virtual hosts.
template <class Source>
void answer_rows_of(
    const CallPtr& call, std::vector<Bytes> vhosts,
    typename RowSink<typename Source::Row>::Keep keep = nullptr) {
    Sources<Source> all;
    for (Bytes& vhost : vhosts) all.sources.push_back(Source{call->api.core, std::move(vhost)});
    answer_rows(call, std::move(all), std::move(keep));
}

/// Responds with the rows of every virtual host that the call refers to and the user may see.
template <class Source>
void answer_rows_of_vhosts(
    const CallPtr& call, typename RowSink<typename Source::Row>::Keep keep = nullptr) {
    answer_rows_of<Source>(call, call->open_vhosts(), std::move(keep));
}

}  // namespace lvt::broker

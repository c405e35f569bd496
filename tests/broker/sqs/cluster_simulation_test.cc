// Clients send each request to a random node, while nodes crash, stop, hang and are cut off.
//
//   order          A FIFO message is received only when the earlier ones of its group are being
//                  deleted, or come in the same answer.
//   locks          No message is received while it, or an earlier one of its FIFO group, is hidden.
//   deduplication  A repeated FIFO send gets the first one's MessageId, and adds no message.
//   deletes        No deleted message returns, and every sent one is deleted in the end.
#include "tests/broker/sqs/sqs_cluster.h"
#include "tests/storage/seeds.h"

#include <deque>
#include <random>

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

class SqsSimulationRun {
public:
    explicit SqsSimulationRun(std::uint64_t seed)
        : random_(seed), cluster_({.seed = seed, .journal_bytes_max = seed % 2 * 20'000}) {
        for (const char* const queue : kQueues)
            cluster_.create(queue, {{"VisibilityTimeout", "3"}});
        for (std::size_t i = 0; i < groups_.size(); ++i) groups_[i].queue = kQueues[i == 0 ? 1 : 0];
        for (std::size_t i = 0; i < workers_.size(); ++i)
            workers_[i].queue = kQueues[i == 0 ? 1 : 0];
    }

    void play() {
        for (int round = 0; round < 600 && !testing::Test::HasFailure(); ++round) {
            act(true);
            cluster_.nodes().run(pick(60));
            if (pick(25) == 0) disturb();
            if (pick(2) == 0) cluster_.advance(Milliseconds(10 * pick(8)));
        }
        cluster_.heal();
        for (int round = 0; round < 5000 && !is_drained(); ++round) {
            act(false);
            cluster_.advance(10ms);
        }
        ASSERT_TRUE(is_drained());
        // Messages whose delete has failed come again.
        for (const Milliseconds end = cluster_.now() + 2 * kVisibility; cluster_.now() < end;) {
            act(false);
            cluster_.advance(50ms);
        }
        EXPECT_GT(groups_[1].messages.size(), 1u);
        // A standard queue may have a repeated send twice.
        for (std::size_t node = 0; node < SqsCluster::kNodes; ++node)
            EXPECT_EQ(cluster_.counts(node, kQueues[0]), "0 0 0");
    }

private:
    static constexpr std::array<const char*, 2> kQueues{"q.fifo", "q"};
    static constexpr Milliseconds kVisibility{3000};

    /// What the clients know of one MessageId.
    struct Copy {
        Milliseconds hidden_until{0};
        /// The moment at which a delete was answered. It is 0 before that.
        std::uint64_t deleted_at = 0;
    };
    struct Message {
        std::string id;
        bool delete_tried = false;
    };
    struct Group {
        const char* queue = nullptr;
        std::vector<Message> messages;
        std::size_t confirmed = 0;
        std::size_t sending = 0;
        SqsCluster::Pending pending;
    };
    struct Held {
        std::size_t group = 0;
        std::size_t number = 0;
        std::string id;
        std::string handle;
    };
    struct Worker {
        const char* queue = nullptr;
        SqsCluster::Pending pending;
        /// The worker receives while this is empty.
        std::deque<Held> held;
        bool releases = false;
        std::uint64_t asked_at = 0;
        /// The messages of its last receive are hidden at least until then.
        Milliseconds hidden_until{0};
    };

    std::size_t pick(std::size_t below) { return random_() % below; }
    std::size_t any_node() {
        for (;;)
            if (const std::size_t node = pick(SqsCluster::kNodes);
                !cluster_.nodes().is_frozen(node))
                return node;
    }
    bool is_drained() const {
        return std::ranges::all_of(
                   groups_,
                   [&](const Group& group) {
                       return !group.pending && group.confirmed == group.messages.size() &&
                              std::ranges::all_of(group.messages, &Message::delete_tried);
                   }) &&
               std::ranges::all_of(workers_, [](const Worker& one) { return one.held.empty(); });
    }

    void disturb() {
        broker::SimCluster& nodes = cluster_.nodes();
        const std::size_t node = pick(SqsCluster::kNodes);
        const std::size_t kind = pick(8);
        cluster_.heal();
        if (kind < 2) cluster_.crash(node, pick(nodes.node(node).store().unsynced() + 1));
        if (kind == 2) cluster_.stop(node);
        if (kind == 3) cluster_.cut_off(node);
        if (kind == 4) nodes.freeze(node);
        if (kind == 5) nodes.node(node).set_auto_sync(false);
        if (kind != 6) return;
        for (std::size_t one = 0; one < SqsCluster::kNodes; ++one) cluster_.crash(one);
        cluster_.heal();
    }

    void act(bool sends_more) {
        for (std::size_t group = 0; group < groups_.size(); ++group) produce(group, sends_more);
        for (Worker& worker : workers_) consume(worker, sends_more);
    }

    void produce(std::size_t index, bool sends_more) {
        Group& group = groups_[index];
        const bool fifo = is_fifo(group.queue);
        if (group.pending && !group.pending->has_value()) return;
        if (const auto pending = std::exchange(group.pending, nullptr)) {
            const ParsedAnswer& answer = pending->value();
            if (answer.has_error()) {
                ASSERT_EQ(answer.error().code, ErrorCode::service_unavailable);
            } else {
                if (fifo) note_id(group.messages[group.sending], answer->at("MessageId"));
                group.confirmed = std::max(group.confirmed, group.sending + 1);
            }
        }
        group.sending = group.confirmed;
        if (group.confirmed == group.messages.size()) {
            if (!sends_more || pick(3) > 0) return;
            if (fifo && group.confirmed > 0 && pick(4) == 0)
                group.sending = pick(group.confirmed);
            else
                group.messages.emplace_back();
        }
        const std::string body = fmt::format("{}-{}", index, group.sending);
        boost::json::object fields{{"QueueUrl", group.queue}, {"MessageBody", body}};
        if (fifo)
            fields.insert(
                {{"MessageGroupId", std::to_string(index)}, {"MessageDeduplicationId", body}});
        group.pending = cluster_.put(any_node(), "SendMessage", fields);
    }

    static void note_id(Message& message, const boost::json::value& id) {
        if (message.id.empty()) message.id = id.as_string();
        EXPECT_EQ(message.id, id.as_string().c_str()) << "one deduplication ID gave two messages";
    }

    void consume(Worker& worker, bool may_fail) {
        if (worker.pending && !worker.pending->has_value()) return;
        if (const auto pending = std::exchange(worker.pending, nullptr)) {
            if (worker.held.empty())
                on_received(worker, pending->value());
            else
                on_settled(worker, pending->value());
        }
        // A worker that has died leaves its messages to the visibility timeout.
        if (may_fail && pick(60) == 0) worker.held.clear();
        if (worker.held.empty()) {
            worker.asked_at = ++moment_;
            worker.hidden_until = cluster_.now() + kVisibility;
            worker.pending = cluster_.put(
                any_node(),
                "ReceiveMessage",
                {{"QueueUrl", worker.queue},
                 {"MaxNumberOfMessages", 1 + pick(3)},
                 {"WaitTimeSeconds", pick(2)}});
            return;
        }
        const Held& first = worker.held.front();
        boost::json::object fields{{"QueueUrl", worker.queue}, {"ReceiptHandle", first.handle}};
        worker.releases = may_fail && worker.held.size() == 1 && pick(5) == 0;
        if (worker.releases)
            fields["VisibilityTimeout"] = 0;
        else
            groups_[first.group].messages[first.number].delete_tried = true;
        copies_[first.id].hidden_until = 0ms;
        worker.pending = cluster_.put(
            any_node(), worker.releases ? "ChangeMessageVisibility" : "DeleteMessage", fields);
    }

    void on_settled(Worker& worker, const ParsedAnswer& answer) {
        const bool in_time = cluster_.now() < worker.hidden_until;
        if (worker.releases) return worker.held.clear();
        if (answer.has_error() && answer.error().code == ErrorCode::service_unavailable) return;
        const Held held = worker.held.front();
        worker.held.pop_front();
        // In a standard queue a handle that is not the newest one deletes nothing.
        if (answer.has_value() && (in_time || is_fifo(worker.queue))) {
            Copy& copy = copies_[held.id];
            if (copy.deleted_at == 0) copy.deleted_at = ++moment_;
            return;
        }
        EXPECT_FALSE(in_time) << answer.error().message;
        worker.held.clear();
    }

    void on_received(Worker& worker, const ParsedAnswer& answer) {
        if (answer.has_error()) {
            ASSERT_EQ(answer.error().code, ErrorCode::service_unavailable);
            return;
        }
        for (const boost::json::value& one : SqsCluster::messages(answer)) {
            const std::string body(one.at("Body").as_string());
            SCOPED_TRACE("message " + body);
            Held held{
                std::stoul(body),
                std::stoul(body.substr(body.find('-') + 1)),
                std::string(one.at("MessageId").as_string()),
                std::string(one.at("ReceiptHandle").as_string())};
            const Copy& copy = copies_[held.id];
            EXPECT_TRUE(copy.deleted_at == 0 || copy.deleted_at > worker.asked_at) << "it returned";
            // An answer that was long on its way may be older than another worker's.
            const bool is_current = cluster_.now() < worker.hidden_until;
            EXPECT_TRUE(!is_current || copy.hidden_until <= cluster_.now()) << "it is hidden";
            if (is_fifo(worker.queue)) check_group(worker, held, one.at("MessageId"), is_current);
            worker.held.push_back(std::move(held));
        }
        for (const Held& held : worker.held) {
            Copy& copy = copies_[held.id];
            copy.hidden_until = std::max(copy.hidden_until, worker.hidden_until);
        }
    }

    void check_group(
        const Worker& worker, const Held& held, const boost::json::value& id, bool is_current) {
        std::vector<Message>& messages = groups_[held.group].messages;
        note_id(messages[held.number], id);
        for (std::size_t earlier = 0; earlier < held.number; ++earlier) {
            const Message& message = messages[earlier];
            const bool came_with_it = std::ranges::count(worker.held, message.id, &Held::id) > 0;
            EXPECT_TRUE(message.delete_tried || came_with_it) << "it overtook " << earlier;
            EXPECT_TRUE(!is_current || copies_[message.id].hidden_until <= cluster_.now())
                << "its group is locked by " << earlier;
        }
    }

    std::mt19937_64 random_;
    SqsCluster cluster_;
    /// Group 0 and worker 0 use the standard queue.
    std::array<Group, 4> groups_;
    std::array<Worker, 4> workers_;
    std::map<std::string, Copy> copies_;
    std::uint64_t moment_ = 0;
};

TEST(SqsSimulation, RequestsAtRandomNodesKeepOrderLocksAndDeduplication) {
    for (const std::uint64_t seed : storage::seeds(20)) {
        SCOPED_TRACE(fmt::format("LEVERET_SEED={}", seed));
        SqsSimulationRun(seed).play();
        if (HasFailure()) return;
    }
}

TEST(SqsSimulation, ALeaderThatStopsRejectsNoHandle) { SqsSimulationRun(54).play(); }

}  // namespace
}  // namespace lvt::sqs

// A core, the endpoint on its lane, and time that the test moves. Actions are said as clients of the JSON protocol say them. What a durable one keeps is
// in a store that the test can have fail.
#pragma once

#include "broker/core/core.h"
#include "broker/core/queue/page_codec.h"
#include "broker/sqs/endpoint.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"
#include "storage/store/memory_store.h"

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include <deque>

namespace lvt::sqs {

class EndpointTest : public testing::Test {
protected:
    /// An answer on its way.
    using Pending = std::shared_ptr<std::optional<ParsedAnswer>>;

    struct Options {
        bool creates_queues = false;
        bool durable = false;
        std::uint64_t journal_bytes_max = 0;
        std::uint64_t in_flight_bytes_max = 0;
        std::uint64_t deduplication_bytes_max = 0;
    };

    EndpointTest() : EndpointTest(Options{}) {}
    explicit EndpointTest(Options options) : options_(options), store_(options.journal_bytes_max) {
        start();
    }

    /// kill -9: what is not on the disk is gone.
    void kill() {
        store_.crash();
        start();
    }
    void restart() {
        core_->begin_stop(clock_.now());
        end_turn();
        run();
        EXPECT_TRUE(core_->stopped());
        kill();
    }

    Pending begin(const char* action, const boost::json::object& fields) {
        Pending pending = put(action, fields);
        run();
        return pending;
    }
    /// Others come before the core has seen it.
    Pending put(const char* action, const boost::json::object& fields) {
        http::Request request;
        request.verb = http::Verb::post;
        request.headers = {{"X-Amz-Target", std::string("AmazonSQS.") + action}};
        request.body = boost::json::serialize(fields);
        auto pending = std::make_shared<std::optional<ParsedAnswer>>();
        ApiRequest read = read_request(request);
        if (read.action.has_error()) {
            *pending = ParsedAnswer(read.action.error());
            return pending;
        }
        endpoint_->perform(caller_, std::move(*read.action), [pending](const MakeAnswer& make) {
            EXPECT_FALSE(pending->has_value());
            *pending = fields_of(make());
        });
        return pending;
    }
    ParsedAnswer ask(const char* action, const boost::json::object& fields) {
        const Pending pending = begin(action, fields);
        EXPECT_TRUE(pending->has_value()) << action << " has no answer";
        return pending->has_value() ? **pending : ParsedAnswer(ApiError{});
    }
    boost::json::object call(const char* action, const boost::json::object& fields) {
        const ParsedAnswer answer = ask(action, fields);
        EXPECT_TRUE(answer.has_value()) << (answer.has_error() ? answer.error().message : "");
        return answer.has_value() ? *answer : boost::json::object();
    }
    ErrorCode error(const char* action, const boost::json::object& fields) {
        const ParsedAnswer answer = ask(action, fields);
        EXPECT_TRUE(answer.has_error());
        return answer.has_error() ? answer.error().code : ErrorCode::internal_failure;
    }

    void create(const char* queue, boost::json::object attributes = {}) {
        call("CreateQueue", {{"QueueName", queue}, {"Attributes", std::move(attributes)}});
    }
    boost::json::object send(const char* queue, const char* body, boost::json::object more = {}) {
        more["QueueUrl"] = queue;
        more["MessageBody"] = body;
        return call("SendMessage", more);
    }
    static boost::json::object receiving(const char* queue, boost::json::object more = {}) {
        more["QueueUrl"] = queue;
        more.insert(
            {{"MaxNumberOfMessages", 10},
             {"MessageSystemAttributeNames", {"All"}},
             {"MessageAttributeNames", {"All"}}});
        return more;
    }
    boost::json::array receive(const char* queue, boost::json::object more = {}) {
        return messages(call("ReceiveMessage", receiving(queue, std::move(more))));
    }
    static boost::json::array messages(const boost::json::object& answer) {
        const auto* const found = answer.if_contains("Messages");
        return found ? found->get_array() : boost::json::array();
    }
    static boost::json::array messages(const Pending& pending) {
        const ParsedAnswer& answer = **pending;
        EXPECT_TRUE(answer.has_value());
        return answer.has_value() ? messages(*answer) : boost::json::array();
    }
    /// "abc" of the messages with the bodies a, b and c.
    static std::string bodies(const boost::json::array& messages) {
        std::string out;
        for (const auto& one : messages) out += one.at("Body").as_string();
        return out;
    }
    std::string bodies(const char* queue) { return bodies(receive(queue)); }
    static std::string text(const boost::json::value& value) { return {value.as_string().c_str()}; }
    static std::string system(const boost::json::value& message, const char* name) {
        const auto* const found = message.at("Attributes").as_object().if_contains(name);
        return found ? text(*found) : "";
    }
    void remove(const char* queue, const boost::json::value& message) {
        call(
            "DeleteMessage", {{"QueueUrl", queue}, {"ReceiptHandle", message.at("ReceiptHandle")}});
    }
    std::string attribute(const char* queue, const char* name) {
        const auto answer =
            call("GetQueueAttributes", {{"QueueUrl", queue}, {"AttributeNames", {name}}});
        const auto* const all = answer.if_contains("Attributes");
        return all ? text(all->at(name)) : "";
    }
    /// Visible, not visible, delayed.
    std::string counts(const char* queue) {
        return attribute(queue, "ApproximateNumberOfMessages") + ' ' +
               attribute(queue, "ApproximateNumberOfMessagesNotVisible") + ' ' +
               attribute(queue, "ApproximateNumberOfMessagesDelayed");
    }

    /// ^$ for no name at all.
    void let(const char* user, const char* configure, const char* write, const char* read) {
        broker::ChangeDefinitions change;
        change.commands.emplace_back(broker::PutUser{user, "", {}});
        change.commands.emplace_back(broker::PutPermissions{user, "/", configure, write, read});
        broker::AdminRequest request = std::move(change);
        core_->administer(broker::AdminId(1'000'000), request, clock_.now());
        end_turn();
    }

    void define(std::vector<broker::MetadataCommand> commands) {
        broker::AdminRequest request = broker::ChangeDefinitions{
            std::move(commands), broker::ChangeDefinitions::Require::nothing};
        core_->administer(broker::AdminId(1'000'000), request, clock_.now());
        end_turn();
        run();
    }
    /// Declares a queue as an AMQP client or a definitions file does.
    void declare(const char* queue, amqp::Table arguments = {}) {
        broker::PutQueue put;
        put.vhost = "/";
        put.name = queue;
        put.durable = true;
        put.arguments = std::move(arguments);
        define({std::move(put)});
    }
    void declare_quorum(const char* queue) {
        amqp::Table arguments;
        arguments.add_string("x-queue-type", "quorum");
        declare(queue, std::move(arguments));
    }
    static std::string redrive_to(const std::string& queue, int receives) {
        return boost::json::serialize(
            boost::json::object{
                {"deadLetterTargetArn", "arn:aws:sqs:r:1:" + queue},
                {"maxReceiveCount", receives}});
    }
    void set(const char* queue, const char* name, const std::string& value) {
        call("SetQueueAttributes", {{"QueueUrl", queue}, {"Attributes", {{name, value}}}});
    }
    ParsedAnswer hide(const char* queue, const boost::json::value& message, int seconds) {
        return ask(
            "ChangeMessageVisibility",
            {{"QueueUrl", queue},
             {"ReceiptHandle", message.at("ReceiptHandle")},
             {"VisibilityTimeout", seconds}});
    }
    void set_alarm(broker::AlarmState alarm) {
        core_->on_alarm(alarm, clock_.now());
        end_turn();
        run();
    }

    void advance(Milliseconds by) {
        clock_.advance(by);
        core_->on_timer(clock_.now());
        end_turn();
        endpoint_->on_timer();
        run();
    }
    /// Until nobody has anything to do.
    void run() {
        while (!work_.empty() || core_->has_work_left() || store_.events() + store_.unsynced()) {
            if (store_.events() > 0) {
                store_.step();
            } else if (store_.unsynced() > 0 && work_.empty()) {
                store_.sync();
            } else if (!work_.empty()) {
                const std::function<void()> next = std::move(work_.front());
                work_.pop_front();
                next();
            } else {
                core_->on_timer(clock_.now());
            }
            end_turn();
        }
    }
    void end_turn() {
        TurnOutputs outputs = take_output();
        if (!outputs.effects.empty()) endpoint_->on_effects(outputs.effects);
        for (auto& [id, reply] : outputs.answers) {
            const auto done = asked_.extract(id);
            if (!done.empty()) done.mapped()(reply);
        }
    }

    /// A client of AMQP beside it, on the other lane.
    std::vector<broker::LaneEffect> amqp(broker::CommandBatch batch) {
        core_->apply(1, batch, clock_.now());
        broker::TurnOutput& output = core_->end_turn(clock_.now());
        std::vector<broker::LaneEffect> out = std::move(output.effects[1]);
        broker::EffectBatch own = std::move(output.effects[0]);
        output.clear();
        if (!own.empty()) endpoint_->on_effects(own);
        run();
        return out;
    }

    const Options options_;
    NullLogSink log_;
    SeededRandom random_{1};
    ManualClock clock_;
    storage::MemoryStore store_;
    std::unique_ptr<broker::Core> core_;
    std::deque<std::function<void()>> work_;
    std::uint64_t last_admin_ = 0;
    std::map<broker::AdminId, std::function<void(broker::AdminReply)>> asked_;
    Caller caller_{"guest", "http://127.0.0.1:9324"};
    std::unique_ptr<Endpoint> endpoint_;

private:
    void start() {
        endpoint_.reset();
        work_.clear();
        asked_.clear();
        broker::CoreOptions options;
        options.durable = options_.durable;
        core_ = broker::Core::create(options, 2, random_, log_);
        storage::Lsn last;
        if (options_.durable) {
            const auto found = store_.recover(core_->recovery());
            ASSERT(found.has_value());
            last = *found;
            ASSERT(store_.start(store_events()).has_value());
        }
        ASSERT(core_->finish_recovery(last, clock_.now()).has_value());
        endpoint_ = std::make_unique<Endpoint>(endpoint_parts());
        end_turn();
        run();
    }
    storage::StoreEvents store_events() {
        storage::StoreEvents events;
        events.on_durable = [this](storage::Lsn lsn) {
            core_->on_durable(lsn, clock_.now());
            end_turn();
        };
        events.on_read = [this](const storage::ColdBatch& batch) {
            core_->on_read(broker::load(pool_of_store_, batch), clock_.now());
            end_turn();
        };
        events.on_want_snapshot = [this](storage::Lsn lsn) {
            core_->on_want_snapshot(lsn, clock_.now());
            end_turn();
        };
        events.on_retired = [this](storage::Lsn lsn) {
            core_->on_retired(lsn, clock_.now());
            end_turn();
        };
        events.on_fatal = [](const Error& error) { throw std::runtime_error(error.message); };
        return events;
    }
    EndpointParts endpoint_parts() {
        return {
            *core_,
            clock_,
            random_,
            "/",
            options_.creates_queues,
            [this](broker::CommandBatch batch) {
                // What is kept must be copyable.
                const auto shared = std::make_shared<broker::CommandBatch>(std::move(batch));
                work_.emplace_back([this, shared] { core_->apply(0, *shared, clock_.now()); });
            },
            0,
            [this](broker::AdminRequest request, std::function<void(broker::AdminReply)> done) {
                const auto shared = std::make_shared<broker::AdminRequest>(std::move(request));
                work_.emplace_back([this, shared, done = std::move(done)] {
                    const broker::AdminId id(++last_admin_);
                    asked_[id] = done;
                    core_->administer(id, *shared, clock_.now());
                });
            },
            options_.in_flight_bytes_max,
            options_.deduplication_bytes_max};
    }
    void store(broker::StoreRequest& request) {
        if (auto* const append = std::get_if<broker::AppendRequest>(&request))
            store_.append(append->lsn, std::move(append->record));
        else if (const auto* const read = std::get_if<broker::ReadRequest>(&request))
            store_.read(*read);
        else if (auto* const snapshot = std::get_if<broker::SnapshotRequest>(&request))
            store_.provide_snapshot(std::move(snapshot->snapshot));
        else if (const auto* const reclaim = std::get_if<broker::ReclaimRequest>(&request))
            store_.reclaim(reclaim->queue, reclaim->floor);
    }

    broker::MessagePool pool_of_store_;

    struct TurnOutputs {
        broker::EffectBatch effects;
        std::vector<std::pair<broker::AdminId, broker::AdminReply>> answers;
    };
    TurnOutputs take_output() {
        broker::TurnOutput& output = core_->end_turn(clock_.now());
        TurnOutputs out{std::move(output.effects[0]), {}};
        for (broker::StoreRequest& request : output.store) store(request);
        for (broker::AdminAnswer& one : output.answers)
            out.answers.emplace_back(one.id, std::move(one.reply));
        output.clear();
        return out;
    }
};

}  // namespace lvt::sqs

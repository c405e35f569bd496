#include "broker/core/queue/delayed_messages.h"

#include "broker/core/topology/exchange.h"
#include "protocol/amqp/properties.h"
#include "protocol/amqp/table.h"
#include "protocol/base/random.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kBegin = 1'800'000'000'000;

/// Compares DelayedMessages with a model that keeps everything in memory.
class DelayedModel {
public:
    explicit DelayedModel(std::uint64_t seed) : random_(seed) {}
    ~DelayedModel() {
        messages_.reset();
        EXPECT_EQ(gauge_, 0u);
    }

    void add(std::uint64_t delay) {
        amqp::PropertiesBuilder properties;
        properties.set_headers(amqp::Table().add_long("x-delay", static_cast<std::int64_t>(delay)));
        const Bytes wire = properties.build();
        MessagePtr message =
            MessageBuilder::build(pool_, {"later", "key", amqp::Properties(wire).bytes()}, {});
        message.mutable_get()->set_published_at_ms(now_);
        QueuedMessage entry;
        entry.seq = ++last_seq_;
        entry.message = std::move(message);
        due_.emplace(now_ + delay, entry.seq);
        messages_->add(std::move(entry));
    }
    /// Advances to the next deadline, but by at most `most` milliseconds.
    void advance(std::uint64_t most) {
        const auto look = messages_->next_check(now_);
        ASSERT_EQ(look.has_value(), !due_.empty());
        if (look) {
            ASSERT_GT(*look, now_);
        }
        now_ = look ? std::min(*look, now_ + most) : now_ + most;
        run();
    }
    void page_out() {
        const storage::PageId id(++last_page_);
        std::vector<QueuedMessage> page = messages_->page_out(id, 1'000, 5'000, last_seq_);
        if (!page.empty()) pages_.emplace(id, std::move(page));
    }
    bool empty() const { return due_.empty() && messages_->size() == 0 && pages_.empty(); }
    SeededRandom& random() { return random_; }
    std::uint64_t peak_bytes() const { return peak_bytes_; }
    std::size_t pages() const { return pages_.size(); }

private:
    void run() {
        for (;;) {
            peak_bytes_ = std::max(peak_bytes_, gauge_);
            while (const auto entry = messages_->take_due(now_)) {
                ASSERT_FALSE(due_.empty());
                EXPECT_EQ(entry->seq, due_.begin()->second);
                due_.erase(due_.begin());
            }
            const auto page = messages_->wanted_page(now_);
            if (!page) break;
            messages_->page_in(*page, std::move(pages_.extract(*page).mapped()));
        }
        ASSERT_TRUE(due_.empty() || due_.begin()->first > now_) << "late";
        ASSERT_EQ(messages_->size(), due_.size());
    }

    SeededRandom random_;
    MessagePool pool_;
    Exchange exchange_{"later", ExchangeType::fanout};
    std::uint64_t gauge_ = 0;
    std::uint64_t peak_bytes_ = 0;
    std::optional<DelayedMessages> messages_{std::in_place, exchange_, gauge_};
    std::uint64_t now_ = kBegin;
    storage::Seq last_seq_ = 0;
    std::uint64_t last_page_ = 0;
    std::set<std::pair<std::uint64_t, storage::Seq>> due_;
    std::map<storage::PageId, std::vector<QueuedMessage>> pages_;
};

TEST(DelayedMessages, ThoseThatAreDueTogetherReturnOnePageAtATime) {
    DelayedModel model(1);
    for (int i = 0; i < 20'000; ++i) {
        model.add(60'000);
        if (i % 50 == 0) model.page_out();
    }
    while (!model.empty() && !testing::Test::HasFatalFailure()) model.advance(60'000);
    EXPECT_LT(model.peak_bytes(), 50'000U);
}

TEST(DelayedMessages, ComeInTimeAndInOrderWhateverIsInPages) {
    std::size_t most_pages = 0;
    for (const std::uint64_t seed : storage::seeds(30)) {
        SCOPED_TRACE(seed);
        DelayedModel model(seed);
        for (int step = 0; step < 3'000; ++step) {
            // The delays range from a millisecond to about half a year.
            model.add(
                1 + model.random().next() % (std::uint64_t{2} << (model.random().next() % 34)));
            if (step % 3 == 0) model.page_out();
            if (step % 5 == 0) model.advance(model.random().next() % 2'000);
            if (testing::Test::HasFatalFailure()) return;
            most_pages = std::max(most_pages, model.pages());
        }
        while (!model.empty() && !testing::Test::HasFatalFailure()) model.advance(1ull << 40);
    }
    EXPECT_GT(most_pages, 20u);
}

}  // namespace
}  // namespace lvt::broker

// A request to SQS's API in either protocol: whatever it says, it is an action within its limits or a refusal, and has an answer.
#include "broker/sqs/wire/request.h"
#include "protocol/base/assert.h"

#include <boost/json/parse.hpp>

#include <cstddef>
#include <cstdint>

namespace lvt::sqs {
namespace {

void look_at(const Action& action) {
    const auto* const send = std::get_if<SendMessages>(&action);
    if (!send) return;
    ASSERT(send->entries.size() + send->failed.size() <= kBatchMax);
    for (const SendEntry& entry : send->entries) {
        ASSERT(!entry.body.empty() && entry.bytes() <= kMessageBytesMax);
        ASSERT(entry.attributes.size() <= kBatchMax);
        ASSERT(entry.attributes.empty() == entry.attributes_md5.empty());
    }
}

/// The first line: an action of the JSON protocol, or "?" and what stands in the URL. The rest: the body.
void check_request(std::string_view text) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    const std::string_view head = text.substr(0, end);
    http::Request request;
    request.verb = http::Verb::post;
    request.target = "/";
    request.body = std::string(text.substr(std::min(end + 1, text.size())));
    if (head.starts_with('?')) {
        request.target += head;
        if (request.body.empty()) request.verb = http::Verb::get;
    } else {
        request.headers.emplace_back("x-amz-target", head);
    }
    const ApiRequest read = read_request(request);
    if (read.action.has_value()) return look_at(*read.action);
    ASSERT(!read.action.error().message.empty());
    const http::Response response =
        write_answer(read.protocol, read.name, read.action.error(), "id");
    ASSERT(response.status >= 400);
    if (read.protocol == Protocol::json) {
        boost::system::error_code error;
        (void)boost::json::parse(response.body, error);
        ASSERT(!error);
    }
}

}  // namespace
}  // namespace lvt::sqs

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    lvt::sqs::check_request({reinterpret_cast<const char*>(data), size});
    return 0;
}

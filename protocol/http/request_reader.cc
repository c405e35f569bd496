#include "protocol/http/request_reader.h"

#include "protocol/base/text.h"

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>

#include <utility>

namespace lvt::http {

namespace {

namespace beast = boost::beast;
using boost::system::error_code;

constexpr int kHttp11 = 11;
constexpr std::size_t kUsualHeaders = 12;

Verb verb_of(beast::http::verb verb) {
    switch (verb) {
        case beast::http::verb::get:
            return Verb::get;
        case beast::http::verb::head:
            return Verb::head;
        case beast::http::verb::put:
            return Verb::put;
        case beast::http::verb::post:
            return Verb::post;
        case beast::http::verb::delete_:
            return Verb::del;
        case beast::http::verb::options:
            return Verb::options;
        default:
            return Verb::other;
    }
}

}  // namespace

/// Beast parses the syntax, and the callbacks write directly into the request.
class RequestReader::Parser final : public beast::http::basic_parser<true> {
public:
    Request request;
    bool is_http_1_1 = true;

private:
    using Text = beast::string_view;

    void on_request_impl(
        beast::http::verb verb, Text, Text target, int version, error_code&) override {
        request.verb = verb_of(verb);
        request.target = std::string(target);
        request.headers.reserve(kUsualHeaders);
        is_http_1_1 = version >= kHttp11;
    }
    void on_response_impl(int, Text, int, error_code&) override {}
    void on_field_impl(beast::http::field, Text name, Text value, error_code&) override {
        // Trailers are dropped, because the handler did not see them when it admitted the request.
        if (!is_header_done()) request.headers.emplace_back(name, value);
    }
#if BOOST_VERSION >= 109000
    void on_trailer_field_impl(beast::http::field, Text, Text, error_code&) override {}
#endif
    void on_header_impl(error_code&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>& length, error_code&) override {
        if (length) request.body.reserve(static_cast<std::size_t>(*length));
    }
    std::size_t on_body_impl(Text bytes, error_code&) override {
        request.body.append(bytes);
        return bytes.size();
    }
    void on_chunk_header_impl(std::uint64_t, Text, error_code&) override {}
    std::size_t on_chunk_body_impl(std::uint64_t, Text bytes, error_code& error) override {
        return on_body_impl(bytes, error);
    }
    void on_finish_impl(error_code&) override {}
};

RequestReader::RequestReader(std::uint32_t head_bytes_max, std::uint64_t body_bytes_max)
    : head_bytes_max_(head_bytes_max), parser_(std::make_unique<Parser>()) {
    parser_->header_limit(head_bytes_max);
    parser_->body_limit(body_bytes_max);
}

RequestReader::~RequestReader() = default;

std::size_t RequestReader::take(ByteView bytes) {
    const bool had_head = has_head();
    std::size_t taken = 0;
    error_code error;
    while (!error && taken < bytes.size() && !is_done() && has_head() == had_head)
        taken += parser_->put({bytes.data() + taken, bytes.size() - taken}, error);
    if (error == beast::http::error::need_more) error = {};
    if (!had_head && !error) {
        // Beast does not count the lines that it has consumed, but the limit is for the whole head.
        head_bytes_ += taken;
        const std::size_t seen = head_bytes_ + (has_head() ? 0 : bytes.size() - taken);
        if (seen > head_bytes_max_) error = beast::http::error::header_limit;
    }
    if (!error) return taken;
    fault_ = error == beast::http::error::header_limit ? Fault::head_too_long
             : error == beast::http::error::body_limit ? Fault::body_too_long
                                                       : Fault::malformed;
    fault_text_ = error.message();
    return taken;
}

bool RequestReader::has_head() const { return parser_->is_header_done(); }
bool RequestReader::is_done() const { return parser_->is_done(); }
const Request& RequestReader::request() const { return parser_->request; }
std::uint64_t RequestReader::body_bytes() const { return parser_->content_length().value_or(0); }
bool RequestReader::comes_in_chunks() const { return parser_->chunked(); }
bool RequestReader::waits_for_continue() const {
    return equal_ignoring_case(parser_->request.header("expect"), "100-continue");
}
bool RequestReader::speaks_http_1_1() const { return parser_->is_http_1_1; }
bool RequestReader::keeps_alive() const { return parser_->keep_alive(); }
Request RequestReader::release() { return std::move(parser_->request); }

}  // namespace lvt::http

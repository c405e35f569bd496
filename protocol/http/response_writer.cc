#include "protocol/http/response_writer.h"

#include <boost/beast/http/status.hpp>
#include <fmt/format.h>

#include <string_view>
#include <utility>

namespace lvt::http {

namespace {

/// Shorter bodies are sent along with the head.
constexpr std::size_t kShortBytes = 16 * 1024;
constexpr std::size_t kUsualHeadBytes = 256;
constexpr unsigned kNoContent = 204;

std::string_view reason_of(unsigned status) {
    return boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(status));
}

void add_header(std::string& text, std::string_view name, std::string_view value) {
    text.append(name).append(": ").append(value).append("\r\n");
}

}  // namespace

void ResponseWriter::begin_continue() { text_ = "HTTP/1.1 100 Continue\r\n\r\n"; }

void ResponseWriter::begin(Response& response, const AnswerForm& form) {
    const bool is_parted = response.more != nullptr;
    in_chunks_ = is_parted && form.is_http_1_1 && !form.head_only;
    text_.reserve(
        kUsualHeadBytes + (response.body.size() > kShortBytes ? 0 : response.body.size()));
    text_ = form.is_http_1_1 ? "HTTP/1.1 " : "HTTP/1.0 ";
    text_.append(std::to_string(response.status)).append(" ");
    text_.append(reason_of(response.status)).append("\r\n");
    for (const auto& [name, value] : response.headers) add_header(text_, name, value);
    if (!response.content_type.empty()) add_header(text_, "Content-Type", response.content_type);
    add_header(text_, "Server", "Leveret");
    // The header is needed only if it differs from the default of the HTTP version.
    if (form.is_http_1_1 != form.keep_alive)
        add_header(text_, "Connection", form.keep_alive ? "keep-alive" : "close");
    // A 204 has no length (RFC 9110 8.6).
    if (!is_parted && response.status != kNoContent)
        add_header(text_, "Content-Length", std::to_string(response.body.size()));
    if (in_chunks_) add_header(text_, "Transfer-Encoding", "chunked");
    text_ += "\r\n";
    add_body(form.head_only ? std::string() : std::move(response.body));
}

void ResponseWriter::add(std::string part) {
    if (part.empty() && in_chunks_) text_ = "0\r\n\r\n";
    add_body(std::move(part));
}

void ResponseWriter::add_body(std::string body) {
    if (in_chunks_ && !body.empty()) {
        text_ += fmt::format("{:x}\r\n", body.size());
        body += "\r\n";
    }
    part_ = std::move(body);
    if (part_.size() > kShortBytes) return;
    text_ += part_;
    part_.clear();
}

ByteView ResponseWriter::output() const {
    if (sent_ < text_.size()) return ByteView(text_).substr(sent_);
    return ByteView(part_).substr(sent_ - text_.size());
}

void ResponseWriter::consume(std::size_t bytes) {
    sent_ += bytes;
    if (sent_ < text_.size() + part_.size()) return;
    sent_ = 0;
    // The buffers are freed, because the next output may be a long time away.
    for (std::string* const all : {&text_, &part_}) {
        all->clear();
        all->shrink_to_fit();
    }
}

}  // namespace lvt::http

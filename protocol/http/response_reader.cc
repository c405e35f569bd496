#include "protocol/http/response_reader.h"

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>

#include <utility>

namespace lvt::http {

std::optional<Response> read_response(std::string_view bytes, Verb verb) {
    boost::beast::http::response_parser<boost::beast::http::string_body> parser;
    parser.eager(true);
    parser.skip(verb == Verb::head);
    if (verb != Verb::head) parser.body_limit(bytes.size());
    boost::system::error_code error;
    while (!bytes.empty() && !error && !parser.is_done())
        bytes.remove_prefix(parser.put(boost::asio::buffer(bytes.data(), bytes.size()), error));
    if (!error && parser.is_header_done() && !parser.is_done()) parser.put_eof(error);
    if (error || !parser.is_done()) return std::nullopt;
    auto& message = parser.get();
    const auto type = message[boost::beast::http::field::content_type];
    return Response{
        message.result_int(), {}, {type.data(), type.size()}, std::move(message.body())};
}

}  // namespace lvt::http

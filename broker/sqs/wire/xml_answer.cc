#include "broker/sqs/wire/xml_answer.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr const char* kXmlSpace = "http://queue.amazonaws.com/doc/2012-11-05/";

/// A list or map becomes one element per entry, without an enclosing element.
struct ElementRule {
    ByteView json_name;
    ByteView element;
    /// For a map, this element holds an entry's key.
    ByteView key = {};
};

constexpr ElementRule kElementRules[] = {
    {"QueueUrls", "QueueUrl"},
    {"queueUrls", "QueueUrl"},
    {"Messages", "Message"},
    {"Attributes", "Attribute", "Name"},
    {"MessageAttributes", "MessageAttribute", "Name"},
    {"Tags", "Tag", "Key"},
    {"Failed", "BatchResultErrorEntry"},
};

/// Returns null for a character that needs no escape.
const char* entity_of(char c) {
    switch (c) {
        case '&':
            return "&amp;";
        case '<':
            return "&lt;";
        case '>':
            return "&gt;";
        case '"':
            return "&quot;";
        case '\r':  // A parser would turn a bare one into a line feed.
            return "&#13;";
        default:
            return nullptr;
    }
}

void append_escaped(std::string& out, ByteView text) {
    std::size_t copied = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char* const entity = entity_of(text[i]);
        if (!entity) continue;
        out.append(text.substr(copied, i - copied)).append(entity);
        copied = i + 1;
    }
    out.append(text.substr(copied));
}

class XmlWriter {
public:
    explicit XmlWriter(ByteView action) : action_(action) {}

    void fields(const json::object& object) {
        for (const auto& [name, value] : object) field(name, value);
    }
    std::string take() { return std::move(out_); }

private:
    template <class Inside>
    void element(ByteView name, Inside&& inside) {
        out_.append("<").append(name).append(">");
        inside();
        out_.append("</").append(name).append(">");
    }

    void content(const json::value& value) {
        if (const auto* const object = value.if_object())
            fields(*object);
        else if (const auto* const text = value.if_string())
            append_escaped(out_, *text);
        else
            out_ += json::serialize(value);
    }

    void field(ByteView name, const json::value& value) {
        const auto* const rule = std::find_if(
            std::begin(kElementRules), std::end(kElementRules), [&](const ElementRule& one) {
                return one.json_name == name;
            });
        const bool known = rule != std::end(kElementRules);
        if (const auto* const list = value.if_array()) {
            // The lists without a rule are "Successful" and ListMessageMoveTasks' "Results".
            const Bytes element_name =
                known ? Bytes(rule->element) : fmt::format("{}ResultEntry", action_);
            for (const json::value& one : *list) element(element_name, [&] { content(one); });
        } else if (known && value.is_object()) {
            for (const auto& [key, one] : value.get_object()) {
                const ByteView text = key;
                element(rule->element, [&, &one = one] {
                    element(rule->key, [&] { append_escaped(out_, text); });
                    element("Value", [&] { content(one); });
                });
            }
        } else {
            element(name, [&] { content(value); });
        }
    }

    const ByteView action_;
    std::string out_;
};

}  // namespace

std::string xml_answer(ByteView name, const json::object& fields, ByteView request_id) {
    XmlWriter writer(name);
    writer.fields(fields);
    const std::string result = fields.empty()
                                   ? fmt::format("<{}Result/>", name)
                                   : fmt::format("<{0}Result>{1}</{0}Result>", name, writer.take());
    return fmt::format(
        "<?xml version=\"1.0\"?><{0}Response xmlns=\"{1}\">{2}"
        "<ResponseMetadata><RequestId>{3}</RequestId></ResponseMetadata></{0}Response>",
        name,
        kXmlSpace,
        result,
        request_id);
}

std::string xml_error(const ApiError& error, ByteView request_id) {
    if (error.code == ErrorCode::unknown_operation) return "<UnknownOperationException/>\n";
    const ErrorName& name = name_of(error.code);
    std::string message;
    append_escaped(message, error.message);
    return fmt::format(
        "<?xml version=\"1.0\"?><ErrorResponse xmlns=\"{}\"><Error><Type>{}</Type>"
        "<Code>{}</Code><Message>{}</Message><Detail/></Error><RequestId>{}</RequestId>"
        "</ErrorResponse>",
        kXmlSpace,
        name.is_senders() ? "Sender" : "Receiver",
        name.old_code,
        message,
        request_id);
}

}  // namespace lvt::sqs

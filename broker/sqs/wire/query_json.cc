#include "broker/sqs/wire/query_json.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

/// This form has lists of pairs for maps, and spells two names differently.
json::object in_query_form(const json::object& fields) {
    json::object out;
    for (const auto& [name, value] : fields) {
        const bool is_map = name == "Attributes" || name == "MessageAttributes" || name == "Tags";
        if (is_map && value.is_object()) {
            json::array& pairs = out[name].emplace_array();
            for (const auto& [key, one] : value.get_object())
                pairs.push_back(
                    json::object{{name == "Tags" ? "Key" : "Name", key}, {"Value", one}});
        } else if (name == "Messages" && value.is_array()) {
            json::array& messages = out["messages"].emplace_array();
            for (const json::value& one : value.get_array())
                messages.push_back(in_query_form(one.as_object()));
        } else if (name == "QueueUrls") {
            out["queueUrls"] = value;
        } else {
            out[name] = value;
        }
    }
    return out;
}

}  // namespace

std::string query_json_answer(ByteView name, const json::object& fields, ByteView request_id) {
    json::object out;
    json::object& response = out[fmt::format("{}Response", name)].emplace_object();
    response[fmt::format("{}Result", name)] = in_query_form(fields);
    response["ResponseMetadata"].emplace_object()["RequestId"] = request_id;
    return json::serialize(out);
}

std::string query_json_error(const ApiError& error, ByteView request_id) {
    const ErrorName& name = name_of(error.code);
    json::object out;
    out["Error"] = json::object{
        {"Code", name.old_code},
        {"Message", error.message},
        {"Type", name.is_senders() ? "Sender" : "Receiver"}};
    out["RequestId"] = request_id;
    return json::serialize(out);
}

}  // namespace lvt::sqs

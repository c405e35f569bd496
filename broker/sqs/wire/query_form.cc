#include "broker/sqs/wire/query_form.h"

#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"
#include "protocol/http/path.h"

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

/// A batch of ten messages with ten attributes each has 340 fields.
constexpr std::size_t kFieldsMax = 2000;
/// The deepest name is SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.DataType.
constexpr int kWordsMax = 6;

struct FormNode {
    std::optional<Bytes> text;
    std::map<Bytes, FormNode, std::less<>> children;

    const FormNode* child(ByteView name) const {
        const auto found = children.find(name);
        return found == children.end() ? nullptr : &found->second;
    }
};

enum class Shape { texts, map, entries };

struct ListRule {
    ByteView form_name;
    const char* json_name;
    Shape shape;
    ByteView key = {};
};

constexpr ListRule kListRules[] = {
    {"AttributeName", "AttributeNames", Shape::texts},
    {"MessageAttributeName", "MessageAttributeNames", Shape::texts},
    {"MessageSystemAttributeName", "MessageSystemAttributeNames", Shape::texts},
    {"TagKey", "TagKeys", Shape::texts},
    {"AWSAccountId", "AWSAccountIds", Shape::texts},
    {"ActionName", "Actions", Shape::texts},
    {"Attribute", "Attributes", Shape::map, "Name"},
    {"MessageAttribute", "MessageAttributes", Shape::map, "Name"},
    {"MessageSystemAttribute", "MessageSystemAttributes", Shape::map, "Name"},
    {"Tag", "Tags", Shape::map, "Key"},
    {"SendMessageBatchRequestEntry", "Entries", Shape::entries},
    {"DeleteMessageBatchRequestEntry", "Entries", Shape::entries},
    {"ChangeMessageVisibilityBatchRequestEntry", "Entries", Shape::entries},
};

/// Returns the elements in the order of their numbers. A single element may omit its number.
std::vector<const FormNode*> elements_of(const FormNode& node) {
    std::vector<std::pair<std::uint64_t, const FormNode*>> numbered;
    for (const auto& [word, child] : node.children) {
        const auto place = parse_number<std::uint64_t>(word);
        if (!place) return {&node};
        numbered.emplace_back(*place, &child);
    }
    if (numbered.empty()) return {&node};
    std::stable_sort(numbered.begin(), numbered.end(), [](const auto& a, const auto& b) {
        return a.first < b.first;
    });
    std::vector<const FormNode*> out;
    out.reserve(numbered.size());
    for (const auto& [place, child] : numbered) out.push_back(child);
    return out;
}

json::object object_of(const FormNode& node);

json::value value_of(const FormNode& node) {
    if (node.text) return json::value(*node.text);
    return object_of(node);
}

json::value list_of(const FormNode& node, const ListRule& rule) {
    json::array list;
    json::object map;
    for (const FormNode* const element : elements_of(node)) {
        if (rule.shape == Shape::entries) {
            list.push_back(object_of(*element));
        } else if (rule.shape == Shape::texts) {
            if (element->text) list.emplace_back(*element->text);
        } else {
            const FormNode* const key = element->child(rule.key);
            const FormNode* const value = element->child("Value");
            if (key && key->text) map[*key->text] = value ? value_of(*value) : json::value("");
        }
    }
    if (rule.shape == Shape::map) return map;
    return list;
}

/// botocore writes an empty list as its JSON name with an empty value.
bool is_empty_list(ByteView name, const FormNode& node) {
    return node.text == Bytes() && node.children.empty() &&
           std::any_of(std::begin(kListRules), std::end(kListRules), [&](const ListRule& one) {
               return one.json_name == name || one.form_name == name;
           });
}

json::object object_of(const FormNode& node) {
    json::object out;
    for (const auto& [name, child] : node.children) {
        if (is_empty_list(name, child)) continue;
        const auto* const rule = std::find_if(
            std::begin(kListRules), std::end(kListRules), [&, &wanted = name](const ListRule& one) {
                return one.form_name == wanted;
            });
        if (rule != std::end(kListRules))
            out[rule->json_name] = list_of(child, *rule);
        else if (child.text)
            out[name] = *child.text;
    }
    return out;
}

void put_field(FormNode& root, ByteView name, Bytes value) {
    FormNode* node = &root;
    for (int words = 1; words < kWordsMax; ++words) {
        const std::size_t point = name.find('.');
        if (point == ByteView::npos) break;
        node = &node->children[Bytes(name.substr(0, point))];
        name.remove_prefix(point + 1);
    }
    node->children[Bytes(name)].text = std::move(value);
}

}  // namespace

ApiResult<json::object> object_of_form(ByteView form) {
    FormNode root;
    std::size_t fields = 0;
    while (!form.empty()) {
        const std::size_t end = std::min(form.find('&'), form.size());
        const ByteView pair = form.substr(0, end);
        form.remove_prefix(std::min(end + 1, form.size()));
        if (pair.empty()) continue;
        if (++fields > kFieldsMax)
            return ApiError{ErrorCode::malformed_request, "The request has too many fields."};
        const std::size_t equals = std::min(pair.find('='), pair.size());
        const ByteView value = pair.substr(std::min(equals + 1, pair.size()));
        put_field(
            root, percent_decoded(pair.substr(0, equals), true), percent_decoded(value, true));
    }
    return object_of(root);
}

}  // namespace lvt::sqs

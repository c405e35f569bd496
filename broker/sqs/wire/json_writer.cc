#include "broker/sqs/wire/json_writer.h"

#include "broker/sqs/wire/byte_scan.h"

#include <boost/json/serialize.hpp>

namespace lvt::sqs {

JsonWriter& JsonWriter::string(ByteView text) {
    const auto needs_no_escape = [](unsigned char c) {
        return (c >= ' ') & (c != '"') & (c != '\\');
    };
    if (!all_bytes(text, needs_no_escape)) return value(boost::json::string(text));
    return begin("\"").append(text).end("\"");
}

JsonWriter& JsonWriter::value(const boost::json::value& tree) {
    return begin(boost::json::serialize(tree)).end("");
}

}  // namespace lvt::sqs

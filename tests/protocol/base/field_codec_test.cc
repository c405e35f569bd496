#include "protocol/base/field_codec.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

namespace lvt {
namespace {

using namespace std::string_literals;

enum class Colour : std::uint8_t { red, green };

struct SampleWriter : FieldWriter<SampleWriter> {
    using FieldWriter::FieldWriter;
};

struct SampleReader : FieldReader<SampleReader> {
    using FieldReader::FieldReader;
    using FieldReader::operator();
    void operator()(Colour& value) { enumeration(value, Colour::green); }
};

struct SampleFields {
    bool flag = false;
    std::int32_t number = 0;
    StrongId<struct SampleTag, std::uint64_t> id;
    std::vector<Bytes> names;
    Colour colour = Colour::red;

    template <class Archive>
    void visit(Archive& archive) {
        archive(flag), archive(number), archive(id), archive(names), archive(colour);
    }
};

// Stored data and other nodes depend on this layout.
Bytes sample_bytes() {
    return "\1"s + "\xff\xff\xff\xfe"s + "\0\0\0\0\0\0\1\2"s + "\0\0\0\1\0\0\0\2hi"s + "\1"s;
}

bool is_readable_sample(ByteView bytes) {
    SampleReader reader(bytes);
    SampleFields().visit(reader);
    return reader.ok();
}

TEST(FieldCodec, KeepsItsLayout) {
    SampleFields fields;
    const Bytes bytes = sample_bytes();
    SampleReader reader(bytes);
    fields.visit(reader);
    EXPECT_TRUE(reader.ok());
    EXPECT_TRUE(fields.flag);
    EXPECT_EQ(fields.number, -2);
    EXPECT_EQ(fields.id.value(), 258U);
    EXPECT_EQ(fields.names, std::vector<Bytes>{"hi"});
    EXPECT_EQ(fields.colour, Colour::green);

    Bytes out;
    SampleWriter writer(out);
    fields.visit(writer);
    EXPECT_EQ(writer.flush(), bytes);
}

TEST(FieldCodec, WritesMoreNumbersThanItsBufferHolds) {
    Bytes out;
    SampleWriter writer(out);
    writer(std::vector<std::uint16_t>(100, 0x6161));
    EXPECT_EQ(writer.flush(), "\0\0\0\x64"s + Bytes(200, 'a'));
}

TEST(FieldCodec, RejectsTruncatedInputAndUnknownValues) {
    Bytes bytes = sample_bytes();
    for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_FALSE(is_readable_sample(bytes.substr(0, size))) << size;
    bytes.back() = 2;
    EXPECT_FALSE(is_readable_sample(bytes));
}

}  // namespace
}  // namespace lvt

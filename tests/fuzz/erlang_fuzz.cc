// Erlang's terms: every text is terms or one line that says where they end, and what they say is a Config or an error.
#include "broker/config/load/erlang_arguments.h"
#include "broker/config/load/load_config.h"
#include "broker/config/syntax/erlang_parser.h"
#include "protocol/base/assert.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace lvt::broker {
namespace {

void check_lines(const ErlangTerm& term, unsigned line) {
    ASSERT(term.line >= line);
    unsigned last = term.line;
    for (const ErlangTerm& item : term.items) {
        check_lines(item, last);
        last = item.line;
    }
}

void check(std::string_view text) {
    for (const auto parse : {parse_erlang_term, parse_erlang_calls}) {
        const Result<ErlangTerm> term = parse(text);
        if (term.has_value())
            check_lines(*term, 1);
        else
            ASSERT(term.error().kind == ErrorKind::invalid && !term.error().message.empty());
    }
    ConfigSources sources{
        .ephemeral = true, .machine = {.cpus = 4, .memory_bytes = 1 << 30, .host_name = "h"}};
    const auto take = [&sources](const ErlangSettings& settings) {
        for (const ErlangSetting& one : settings.keys) {
            ASSERT(!one.key.empty() && one.line > 0);
            sources.set.emplace_back(one.key, one.value);
        }
    };
    if (const Result<ErlangSettings> file = read_erlang_config(text); file.has_value()) take(*file);
    take(read_erlang_arguments(text).settings);
    const Result<Config> config = load_config(sources);
    if (config.has_error())
        ASSERT(config.error().kind == ErrorKind::invalid && !config.error().message.empty());
}

}  // namespace
}  // namespace lvt::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    lvt::broker::check({reinterpret_cast<const char*>(data), size});
    return 0;
}

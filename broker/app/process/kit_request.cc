#include "broker/app/process/kit_request.h"

#include "broker/app/process/argument_words.h"
#include "broker/app/process/command_line.h"
#include "broker/app/test_broker/test_files.h"
#include "broker/ctl/run_ctl.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value_to.hpp>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <stdexcept>

namespace lvt::broker {
namespace {

constexpr std::size_t kKitRequestBytesMax = 16 * 1024 * 1024;
constexpr unsigned kKitRequestSecondsMax = 60;
/// After this silence, the kernel starts to check whether the test's machine is still there.
constexpr int kKitKeepAliveSeconds = 60;

struct KitRequest {
    std::string host;
    std::vector<std::string> arguments;
    boost::json::object files;
};

std::string read_kit_line() {
    // SIGALRM ends the process of a client that sends too little.
    ::alarm(kKitRequestSecondsMax);
    std::string line;
    std::array<char, 4096> part{};
    while (!line.ends_with('\n')) {
        const ssize_t size = ::read(STDIN_FILENO, part.data(), part.size());
        if (size <= 0) break;
        line.append(part.data(), static_cast<std::size_t>(size));
        if (line.size() > kKitRequestBytesMax)
            throw std::invalid_argument("the request is larger than 16 MiB");
    }
    ::alarm(0);
    return line;
}

KitRequest parse_kit_request(const std::string& line, const std::string& service_token) {
    KitRequest request;
    std::string token;
    try {
        const boost::json::value fields = boost::json::parse(line);
        token = fields.at("token").as_string();
        request.host = trimmed(fields.at("host").as_string(), "[]");
        request.arguments = boost::json::value_to<std::vector<std::string>>(fields.at("arguments"));
        if (const auto* const files = fields.as_object().if_contains("files"))
            request.files = files->as_object();
    } catch (const std::exception&) {
        throw std::invalid_argument("expected one line of JSON with token, host and arguments");
    }
    if (!is_same_token(token, service_token))
        throw std::invalid_argument("the token in LEVERET_KIT_URL is not the kit's");
    if (!std::ranges::all_of(request.host, [](unsigned char one) {
            return std::isalnum(one) != 0 || std::string_view("-_.:").contains(one);
        }))
        throw std::invalid_argument("the host is neither a name nor an address");
    return request;
}

/// Writes a string as a file, or an object as a folder, into `parent`. Returns the new path.
std::filesystem::path store_kit_file(
    const std::filesystem::path& parent, const std::filesystem::path& name,
    const boost::json::value& content) {
    if (parent.empty()) throw std::runtime_error("the kit has no writable temporary directory");
    if (const auto* const entries = content.if_object()) {
        for (const auto& entry : *entries)
            store_kit_file(parent, std::string(entry.key()), entry.value());
        return parent;
    }
    std::filesystem::path path = parent / name.filename();
    if (!(std::ofstream(path) << std::string_view(content.as_string()) << std::flush))
        throw std::runtime_error(fmt::format("the kit cannot store {}", name.string()));
    return path;
}

int run_requested_test(KitRequest request, const TestSettings& service) {
    request.arguments.insert(request.arguments.begin(), "leveret");
    ArgumentWords words(std::move(request.arguments));
    auto parsed = parse_command_line(words.argc(), words.argv());
    if (const int* const exit_code = std::get_if<int>(&parsed)) return *exit_code;
    TestArguments& test = std::get<CommandLine>(parsed).test;
    TestSettings& settings = test.settings;
    if (!test.command.empty() || !settings.listen.empty())
        throw std::invalid_argument("a test broker of `leveret kit` takes no command or --listen");
    const TestFiles received;
    unsigned folder = 0;
    for (std::filesystem::path* const path : {&settings.definitions, &settings.config_file}) {
        if (path->empty()) continue;
        const boost::json::value* const content = request.files.if_contains(path->string());
        if (!content) throw std::invalid_argument(fmt::format("cannot read {}", path->string()));
        *path = store_kit_file(received.make_directory(folder++), *path, *content);
    }
    if (!service.listen.empty()) settings.listen = check_test_settings(service).value().host;
    if (settings.token.empty()) settings.token = random_test_token();
    settings.ports = service.ports;
    settings.public_host = request.host;
    test.until_input_ends = true;
    return run_test_command(test);
}

int run_requested_ctl(KitRequest request) {
    // A command that asks for a password gets an empty input.
    ::shutdown(STDIN_FILENO, SHUT_RD);
    ArgumentWords words(std::move(request.arguments));
    std::ostringstream output;
    std::ostringstream errors;
    const int status = run_ctl(words.argc(), words.argv(), output, errors);
    const boost::json::object reply{
        {"status", status}, {"output", output.str()}, {"errors", errors.str()}};
    fmt::print("{}\n", boost::json::serialize(reply));
    return status;
}

}  // namespace

int serve_kit_request(int socket, const TestSettings& service) {
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    ::setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &kKitKeepAliveSeconds, sizeof(int));
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(socket, stream);
    try {
        KitRequest request = parse_kit_request(read_kit_line(), service.token);
        const std::string verb = request.arguments.empty() ? "" : request.arguments.front();
        if (verb == "test") return run_requested_test(std::move(request), service);
        if (verb == "ctl") return run_requested_ctl(std::move(request));
        throw std::invalid_argument("the first argument must be test or ctl");
    } catch (const std::exception& failure) {
        (void)std::fputs(fmt::format("leveret: {}\n", failure.what()).c_str(), stderr);
        return kConfigExitCode;
    }
}

}  // namespace lvt::broker

#include "broker/app/process/rabbitmq_server.h"

#include <cstdlib>
#include <filesystem>
#include <string_view>

namespace lvt::broker {

namespace {

constexpr const char* kStartArguments = "RABBITMQ_SERVER_START_ARGS";

std::vector<std::string> words_of_serve(int argc, char** argv) {
    std::vector<std::string> words{"leveret", "serve"};
    std::string erlangs;
    for (int i = 1; i < argc; ++i) {
        const std::string_view word = argv[i];
        if (word == "-detached") {
            words.emplace_back("--detached");
        } else if (!word.starts_with("--")) {
            erlangs.append(erlangs.empty() ? "" : " ").append(word);
        } else {
            words.emplace_back(word);
            // These options have their value in the next word, as in "--set KEY=VALUE".
            const bool has_value = word == "--set" || word == "--config" || word == "--data-dir";
            if (has_value && i + 1 < argc) words.emplace_back(argv[++i]);
        }
    }
    if (!erlangs.empty()) {
        const char* const before = std::getenv(kStartArguments);
        if (before && *before) erlangs = std::string{before} + " " + erlangs;
        ::setenv(kStartArguments, erlangs.c_str(), 1);
    }
    return words;
}

}  // namespace

bool acts_as_rabbitmq_server(const char* argv0) {
    return std::filesystem::path{argv0}.filename() == "rabbitmq-server";
}

RabbitmqServerArguments::RabbitmqServerArguments(int argc, char** argv)
    : ArgumentWords(words_of_serve(argc, argv)) {}

}  // namespace lvt::broker

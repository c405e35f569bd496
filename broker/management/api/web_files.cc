#include "broker/management/api/web_files.h"

#include "broker/core/matching/consistent_hash.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace {

using WebTexts = std::map<std::string, std::string, std::less<>>;

std::string_view media_type_of(std::string_view name) {
    if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
    if (name.ends_with(".css")) return "text/css; charset=utf-8";
    return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

/// Returns main.js and the modules that it needs before it runs, which import() does not name.
std::vector<std::string> first_modules(const WebTexts& texts) {
    constexpr std::string_view kFrom = "from './";
    std::vector<std::string> found{"main.js"};
    for (std::size_t i = 0; i < found.size(); ++i) {
        const std::string& text = texts.at(found[i]);
        for (std::size_t at = text.find(kFrom); at != std::string::npos;
             at = text.find(kFrom, at)) {
            at += kFrom.size();
            std::string name = text.substr(at, text.find('\'', at) - at);
            if (texts.contains(name) && std::ranges::count(found, name) == 0)
                found.push_back(std::move(name));
        }
    }
    return found;
}

void fill_in(std::string& text, std::string_view mark, std::string_view value) {
    for (std::size_t at = text.find(mark); at != std::string::npos;
         at = text.find(mark, at + value.size()))
        text.replace(at, mark.size(), value);
}

}  // namespace

std::vector<WebFile> web_files_of(std::span<const WebSource> sources) {
    WebTexts texts;
    std::string all;
    for (const auto& [name, text] : sources) {
        texts.emplace(name, text);
        all += fmt::format("{} {}\n{}", name, text.size(), text);
    }
    const std::string folder = fmt::format("page/{:016x}", hash_of(all));
    std::string links;
    for (const std::string& name : first_modules(texts))
        links += fmt::format("<link rel=\"modulepreload\" href=\"{}/{}\">\n", folder, name);
    std::string page = std::move(texts.extract("index.html").mapped());
    fill_in(page, "<!-- modules -->\n", links);
    fill_in(page, "{folder}", folder);
    std::vector<WebFile> files{{"", media_type_of("index.html"), std::move(page)}};
    for (auto& [name, text] : texts)
        files.push_back({fmt::format("{}/{}", folder, name), media_type_of(name), std::move(text)});
    return files;
}

}  // namespace lvt::broker

#include "broker/management/api/web_page.h"

#include "broker/management/api/web_files.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker {
namespace {

std::string_view header(const http::Response& response, std::string_view name) {
    const auto found =
        std::ranges::find(response.headers, name, &std::pair<std::string, std::string>::first);
    return found == response.headers.end() ? std::string_view() : std::string_view(found->second);
}

std::optional<http::Response> page(const std::string& target, http::Headers headers = {}) {
    http::Request request;
    request.target = target;
    request.headers = std::move(headers);
    return answer_web_page(request, target);
}

TEST(WebPage, RunsItsOwnFilesAndNothingElse) {
    const auto index = page("/");
    ASSERT_TRUE(index);
    EXPECT_EQ(index->status, 200u);
    EXPECT_EQ(index->content_type, "text/html; charset=utf-8");
    EXPECT_TRUE(header(*index, "content-security-policy").starts_with("default-src 'none';"));
    EXPECT_EQ(index->body.find("://"), std::string::npos);
}

/// Whatever index.html and the files name is there, by addresses that work below any path.
TEST(WebPage, NamesFilesThatAreThere) {
    const std::string index = page("/")->body;
    int named = 0;
    for (const std::string_view attribute : {"href=\"", "src=\""}) {
        for (std::size_t at = index.find(attribute); at != std::string::npos;
             at = index.find(attribute, at + 1)) {
            const std::size_t begin = at + attribute.size();
            const std::string path = index.substr(begin, index.find('"', begin) - begin);
            if (path == "api/") continue;
            ++named;
            const auto file = page("/" + path);
            ASSERT_TRUE(file) << path;
            EXPECT_EQ(header(*file, "cache-control"), "public, max-age=31536000, immutable");
        }
    }
    EXPECT_GT(named, 5);
}

TEST(WebPage, IsNotSentTwiceToTheSameBrowser) {
    const std::string tag(header(*page("/"), "etag"));
    const auto again = page("/", {{"If-None-Match", tag}});
    EXPECT_EQ(again->status, 304u);
    EXPECT_TRUE(again->body.empty());
    EXPECT_EQ(page("/", {{"If-None-Match", "\"other\""}})->status, 200u);
}

TEST(WebPage, IsPackedWhereThatIsAccepted) {
    const auto packed = page("/", {{"Accept-Encoding", "gzip"}});
    EXPECT_EQ(header(*packed, "content-encoding"), "gzip");
    EXPECT_LT(packed->body.size(), page("/")->body.size());
}

TEST(WebPage, PreloadsTheModulesThatItNeedsAtOnce) {
    const WebSource sources[] = {
        {"index.html", "<!-- modules -->\n{folder}"},
        {"late.js", ""},
        {"main.js", "// a comment\nimport a from './plot.js';"},
        {"plot.js", "import('./late.js');"}};
    const std::vector<WebFile> files = web_files_of(sources);
    ASSERT_EQ(files.size(), 4u);
    EXPECT_EQ(files[2].body, sources[2].text);
    const auto link = [](const WebFile& file) {
        return R"(<link rel="modulepreload" href=")" + file.path + "\">\n";
    };
    EXPECT_EQ(files[0].body + "/main.js", link(files[2]) + link(files[3]) + files[2].path);
}

TEST(WebPage, FilesAreRelativeToAFolder) {
    http::Request request;
    request.target = "/some/rabbit?x=1";
    const auto response = answer_web_page(request, "");
    EXPECT_EQ(response->status, 301u);
    EXPECT_EQ(header(*response, "location"), "rabbit/");
}

TEST(WebPage, LeavesOtherPathsAlone) {
    for (const char* const path : {"/api/overview", "/page", "/index.html", "x"})
        EXPECT_FALSE(page(path)) << path;
}

}  // namespace
}  // namespace lvt::broker

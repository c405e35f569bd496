// `leveret ctl` in a test: a real control socket, answers without a broker behind it.
#pragma once

#include "broker/ctl/control_client.h"
#include "broker/ctl/control_server.h"
#include "broker/ctl/run_ctl.h"
#include "broker/http/server.h"
#include "broker/net/io/event_loop.h"

#include <boost/json.hpp>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <map>
#include <sstream>
#include <thread>
#include <vector>

namespace lvt::broker {
namespace json = boost::json;

inline json::object listener_row(const char* host, int port) {
    return {{"interface", host}, {"port", port}, {"protocol", "amqp"}, {"purpose", "AMQP 0-9-1"}};
}

/// A broker's answers without a broker. A route is written as in "GET /users".
class Answers final : public http::Handler {
public:
    void handle(http::Request request, http::Respond respond) override {
        constexpr std::array kMethods{"GET ", "HEAD ", "PUT ", "POST ", "DELETE "};
        std::string path = request.target.substr(0, request.target.find('?'));
        path.pop_back();
        const std::string route =
            kMethods.at(static_cast<std::size_t>(request.verb)) + path.substr(4);
        if (route != "GET /ctl/status")
            requests.emplace_back(
                route,
                request.body.empty() ? json::object() : json::parse(request.body).as_object());
        const auto [code, body] = answer_to(route);
        respond([code, body] { return http::Response{code, {}, {}, json::serialize(body)}; });
    }

    struct Answer {
        unsigned status = 200;
        json::value body;
    };

    Answer answer_to(const std::string& route) const {
        if (const auto given = answers.find(route); given != answers.end()) return given->second;
        if (route == "GET /ctl/status") return {200, status};
        if (route == "POST /ctl/list/queues/%2F") return {200, queues};
        if (route == "GET /vhost-limits/%2F" || route == "GET /vhost-limits/v")
            return {200, json::array()};
        return {404, json::object{{"reason", "Not Found"}}};
    }

    /// What was asked but for the status. The client's thread reads it when it has its answer.
    std::vector<std::pair<std::string, json::object>> requests;
    /// Come before what is written here.
    std::map<std::string, Answer> answers;
    json::object status{
        {"node", "rabbit@h"},
        {"version", "3.13.7"},
        {"pid", 1},
        {"started", true},
        {"memory_bytes", 126900000},
        {"connections", 2},
        {"listeners", json::array{listener_row("::", 5672)}}};
    json::array queues{
        {{"name", "qa"},
         {"messages", 3},
         {"consumers", 1},
         {"durable", true},
         {"arguments",
          json::array{
              json::array{"x-max-length", "signedint", 10},
              json::array{"x-queue-mode", "longstr", "lazy"}}}},
        {{"name", "qb"},
         {"messages", 0},
         {"consumers", 0},
         {"durable", false},
         {"arguments", json::array{}}}};
};

class RunCtl : public testing::Test {
protected:
    RunCtl() {
        std::string name = (std::filesystem::temp_directory_path() / "leveret-ctl-XXXXXX");
        directory_ = ::mkdtemp(name.data());
    }
    ~RunCtl() override {
        stop();
        std::filesystem::remove_all(directory_);
    }

    void start() {
        const auto serve = [this](OwnedFd socket) { http_.adopt(std::move(socket), {}); };
        auto server = ControlServer::listen(loop_, clock_, directory_, log_, {serve, serve});
        ASSERT_TRUE(server.has_value()) << server.error().message;
        server_ = std::move(*server);
        thread_ = std::thread([this] { loop_.run(); });
    }
    void stop() {
        loop_.stop();
        if (thread_.joinable()) thread_.join();
        server_.reset();
        http_.close();
    }

    void answer(const std::string& route, json::value body, unsigned status = 200) {
        answers_.answers[route] = {status, std::move(body)};
    }
    void refuse(const std::string& route, const char* reason, unsigned status) {
        answer(route, json::object{{"reason", reason}}, status);
    }
    /// Returns the body of the last request.
    std::string asked() const { return json::serialize(answers_.requests.back().second); }

    /// Runs `words` as the program's command line; answers the exit code.
    int run(std::vector<std::string> words, const char* program = "rabbitmqctl") {
        std::vector<std::string> all{program, "--data-dir", directory_.string()};
        all.insert(all.end(), words.begin(), words.end());
        std::vector<const char*> argv;
        for (const std::string& word : all) argv.push_back(word.c_str());
        out_.str("");
        err_.str("");
        return run_ctl(static_cast<int>(argv.size()), argv.data(), out_, err_);
    }
    std::string out() const { return out_.str(); }
    std::string err() const { return err_.str(); }

    std::filesystem::path directory_;
    NullLogSink log_;
    Answers answers_;
    SystemClock clock_;
    EventLoop loop_;
    http::Server http_{loop_, clock_, {}, answers_};
    std::unique_ptr<ControlServer> server_;
    std::thread thread_;
    std::ostringstream out_;
    std::ostringstream err_;
};

}  // namespace lvt::broker

// Verbs that act: what they ask of the broker, what they print. What is expected was printed by rabbitmqctl 3.10.8.
#include "tests/broker/ctl/ctl_fixture.h"

namespace lvt::broker {
namespace {

using OperateVerbs = RunCtl;

TEST_F(OperateVerbs, PurgeQueue) {
    answer("DELETE /ctl/queues/v/qa/contents", 3);
    answer("DELETE /ctl/queues/%2F/qa/contents", 3);
    start();
    EXPECT_EQ(run({"purge_queue", "qa", "-p", "v"}), 0);
    EXPECT_EQ(out(), "Purging queue 'qa' in vhost 'v' ...\n");

    EXPECT_EQ(run({"--formatter", "json", "purge_queue", "qa"}), 0);
    EXPECT_EQ(out(), "{\"node\":\"rabbit@h\",\"result\":\"ok\"}\n");
    EXPECT_EQ(run({"purge_queue"}), 64);
    EXPECT_EQ(
        err().find("Error (argument validation): not enough arguments.\n"
                   "Arguments given:\n\tpurge_queue\n"),
        0u);
}

TEST_F(OperateVerbs, PurgeOfNothing) {
    start();
    EXPECT_EQ(run({"-q", "purge_queue", "nope"}), 69);
    EXPECT_EQ(err(), "Error:\nnot_found\n");
}

TEST_F(OperateVerbs, DeleteQueue) {
    answer("DELETE /ctl/queues/%2F/qa", 7);
    start();
    EXPECT_EQ(run({"delete_queue", "qa", "-e", "--if-unused"}), 0);
    EXPECT_EQ(
        out(),
        "Deleting queue 'qa' on vhost '/' if queue is empty and if queue is unused ...\n"
        "Queue was successfully deleted with 7 ready messages\n");
    EXPECT_EQ(asked(), R"({"if_empty":true,"if_unused":true})");
    EXPECT_EQ(run({"delete_queue", "qa", "--formatter", "json"}), 0);
    EXPECT_EQ(out(), "{\"message\":\"Queue was successfully deleted with 7 ready messages\"}\n");
}

TEST_F(OperateVerbs, Route) {
    for (const char* const route : {"POST /exchanges/v/events/route", "POST /exchanges/%2F//route"})
        answer(route, {{"queue_count", 2}, {"queues", json::array{"audit", "orders"}}});
    start();
    EXPECT_EQ(run({"route", "-p", "v", "events", "order.new", R"({"urgent": 1})"}), 0);
    EXPECT_EQ(
        out(),
        "Checking where exchange 'events' in vhost 'v' sends a message with routing key "
        "'order.new' ...\nqueue\naudit\norders\n");
    EXPECT_EQ(asked(), R"({"properties":{"headers":{"urgent":1}},"routing_key":"order.new"})");
    EXPECT_EQ(run({"-q", "--no-table-headers", "route", "", "orders"}), 0);
    EXPECT_EQ(out(), "audit\norders\n");
    EXPECT_EQ(run({"route", "events", "k", "[1]"}), 65);
    EXPECT_EQ(run({"route", "events"}), 64);
}

TEST_F(OperateVerbs, RouteToMoreQueuesThanAreListed) {
    answer(
        "POST /exchanges/%2F/events/route", {{"queue_count", 900}, {"queues", json::array{"a"}}});
    start();
    EXPECT_EQ(run({"route", "events", "k"}), 0);
    EXPECT_NE(out().find("a\nThese are the first 1 of 900 queues.\n"), std::string::npos);
}

TEST_F(OperateVerbs, PeekMessages) {
    answer("POST /queues/v/q/peek", json::parse(R"({"next": null, "messages": [
        {"position": 907, "sequence": 7, "routing_key": "k", "redelivered": false, "payload_bytes": 2,
         "payload": "aP8=", "payload_encoding": "base64",
         "properties": {"headers":
             {"x-death": [{"count": 2, "queue": "a", "reason": "expired"}]}}}]})"));
    start();
    EXPECT_EQ(run({"-q", "peek_messages", "-p", "v", "q", "3", "ell"}), 0);
    EXPECT_EQ(
        out(),
        "position\trouting_key\tredelivered\tpayload_"
        "bytes\tpayload\theaders\tdied\n7\tk\tfalse\t2\th\\xff\t"
        R"({"x-death":[{"count":2,"queue":"a","reason":"expired"}]})"
        "\texpired in queue 'a' (2 times)\n");
    EXPECT_EQ(asked(), R"({"truncate":1000,"from":0,"search":"ell","count":3})");
    EXPECT_EQ(run({"peek_messages", "q", "many"}), 65);
}

TEST_F(OperateVerbs, DelayedMessages) {
    answer("POST /exchanges/%2F/e/delayed/peek", json::parse(R"({"next": null, "messages": [
        {"position": 907, "due_at": 61000, "routing_key": "k", "payload_bytes": 1,
         "payload": "a", "properties": []}]})"));
    answer("POST /exchanges/%2F/e/delayed/move", {{"moved", 2}, {"left", 0}});
    start();
    EXPECT_EQ(run({"-s", "peek_delayed_messages", "e"}), 0);
    EXPECT_EQ(out(), "907\t1970-01-01T00:01:01Z\tk\t1\ta\t{}\n");
    EXPECT_EQ(run({"-q", "drop_delayed_messages", "e", "--positions", "907,908"}), 0);
    EXPECT_EQ(out(), "dropped\tleft\n2\t0\n");
    EXPECT_EQ(asked(), R"({"positions":[907,908],"drop":true})");
    EXPECT_EQ(run({"drop_delayed_messages", "e", "all"}), 0);
    EXPECT_EQ(asked(), R"({"all":true,"drop":true})");
    EXPECT_EQ(run({"drop_delayed_messages", "e"}), 65);
    EXPECT_EQ(run({"drop_delayed_messages", "e", "al"}), 65);
    EXPECT_EQ(run({"drop_delayed_messages", "e", "all", "--positions", "907"}), 65);
}

TEST_F(OperateVerbs, MoveAndRetryMessages) {
    answer("POST /queues/%2F/q/move", {{"moved", 2}, {"left", 0}, {"reason", nullptr}});
    answer(
        "POST /queues/%2F/dead/move",
        {{"moved", 1}, {"left", 1}, {"reason", "not all are dead letters"}});
    start();
    EXPECT_EQ(run({"-q", "move_messages", "q", "to", "2"}), 0);
    EXPECT_EQ(out(), "moved\tleft\n2\t0\n");
    EXPECT_EQ(asked(), R"({"count":2,"to":"to"})");
    EXPECT_EQ(run({"retry_messages", "dead"}), 0);
    EXPECT_NE(out().find("1\t1\nLeft because not all are dead letters\n"), std::string::npos);
    EXPECT_EQ(asked(), R"({"where_it_died":true,"all":true})");
    EXPECT_EQ(run({"move_messages", "q"}), 64);
}

TEST_F(OperateVerbs, CloseConnection) {
    answer("DELETE /ctl/connections", 1);
    start();
    EXPECT_EQ(run({"close_connection", "<rabbit@h.1.2.0>", "go away"}), 0);
    EXPECT_EQ(out(), "Closing connection <rabbit@h.1.2.0>, reason: go away...\n");
    EXPECT_EQ(asked(), R"({"pids":["<rabbit@h.1.2.0>"],"reason":"go away"})");
}

TEST_F(OperateVerbs, CloseAllConnections) {
    answer("DELETE /ctl/connections", 1);
    answer(
        "POST /ctl/list/connections",
        json::array{
            {{"pid", "<a>"}, {"vhost", "/"}},
            {{"pid", "<b>"}, {"vhost", "v"}},
            {{"pid", "<c>"}, {"vhost", "/"}}});
    start();
    EXPECT_EQ(run({"close_all_connections", "r"}), 0);
    EXPECT_EQ(out(), "Closing all connections in vhost /, reason: r...\nClosed 2 connections\n");
    EXPECT_EQ(asked(), R"({"pids":["<a>","<c>"],"reason":"r"})");
    EXPECT_EQ(run({"close_all_connections", "--limit", "1", "r"}), 0);
    EXPECT_EQ(out(), "Closing 1 connections in vhost /, reason: r...\nClosed 1 connections\n");
    EXPECT_EQ(run({"close_all_connections", "--global", "--per-connection-delay", "1", "r"}), 0);
    EXPECT_EQ(
        out(),
        "Closing all connections to node rabbit@h (across all vhosts), reason: r...\n"
        "Closed 3 connections\n");
    EXPECT_EQ(asked(), R"({"pids":["<c>"],"reason":"r"})");
    EXPECT_EQ(run({"close_all_connections", "--formatter", "json", "r"}), 0);
    EXPECT_EQ(
        out(), "{\"node\":\"rabbit@h\",\"result\":\"ok\",\"value\":\"Closed 2 connections\"}\n");
    EXPECT_EQ(run({"close_all_connections", "--limit", "abc", "r"}), 64);
    EXPECT_NE(err().find("command:\n--limit : abc\n"), std::string::npos) << err();
}

TEST_F(OperateVerbs, Tracing) {
    answer("PUT /ctl/tracing/v", true);
    answer("DELETE /ctl/tracing/%2F", true);
    start();
    EXPECT_EQ(run({"trace_on", "-p", "v"}), 0);
    EXPECT_EQ(out(), "Starting tracing for vhost \"v\" ...\nTrace enabled for vhost v\n");

    EXPECT_EQ(run({"trace_off"}), 0);
    EXPECT_EQ(out(), "Stopping tracing for vhost \"/\" ...\nTrace disabled for vhost /\n");
}

TEST_F(OperateVerbs, MemoryWatermark) {
    answer("PUT /ctl/limits/memory", true);
    start();
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "0.5"}), 0);
    EXPECT_EQ(out(), "Setting memory threshold on rabbit@h to 0.5 ...\n");
    EXPECT_EQ(answers_.requests.back().second.at("fraction").as_double(), 0.5);
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "absolute", "1GiB"}), 0);
    EXPECT_EQ(out(), "Setting memory threshold on rabbit@h to 1GiB bytes ...\n");
    EXPECT_EQ(asked(), R"({"bytes":1073741824})");
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "1.5"}), 65);
    EXPECT_EQ(
        err().find("Error (argument validation): Bad argument: The threshold should be a fraction "
                   "between 0.0 and 1.0\n"),
        0u);
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "abc"}), 65);
    EXPECT_EQ(err().find("Error (argument validation): Bad argument.\n"), 0u);
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "absolute", "abc"}), 65);
    EXPECT_EQ(run({"set_vm_memory_high_watermark", "absolute"}), 64);
}

TEST_F(OperateVerbs, DiskLimit) {
    answer("PUT /ctl/limits/disk", true);
    start();
    EXPECT_EQ(run({"set_disk_free_limit", "100MB"}), 0);
    EXPECT_EQ(out(), "Setting disk free limit on rabbit@h to 100MB bytes ...\n");
    EXPECT_EQ(asked(), R"({"bytes":100000000})");
    EXPECT_EQ(run({"set_disk_free_limit", "mem_relative", "1.5"}), 0);
    EXPECT_EQ(out(), "Setting disk free limit on rabbit@h to 1.5 times the total RAM ...\n");
    EXPECT_EQ(run({"set_disk_free_limit", "abc"}), 65);
}

TEST_F(OperateVerbs, AStoppedAppTakesFewVerbs) {
    answers_.status["app_running"] = false;
    answer("PUT /ctl/app", true);
    start();
    EXPECT_EQ(run({"list_queues"}), 64);
    EXPECT_EQ(
        err().find("Error: this command requires the 'rabbit' app to be running on the target "
                   "node. Start it with 'rabbitmqctl start_app'.\n"
                   "Arguments given:\n\tlist_queues\n\nUsage\n"),
        0u)
        << err();
    EXPECT_EQ(run({"check_running"}, "rabbitmq-diagnostics"), 69);
    EXPECT_EQ(
        err(),
        "Error:\nRabbitMQ on node rabbit@h is not running or has not fully booted yet (check with "
        "is_booting)\n");
    EXPECT_EQ(run({"ping"}), 0);
    EXPECT_EQ(run({"start_app"}), 0);
    EXPECT_EQ(out(), "Starting node rabbit@h ...\n");
}

TEST_F(OperateVerbs, ListsInTheWordsOfRabbitmqctl) {
    answer(
        "POST /ctl/list/bindings/%2F",
        json::array{
            {{"source_name", ""},
             {"source_kind", "exchange"},
             {"destination_name", "q"},
             {"destination_kind", "queue"},
             {"routing_key", "q"},
             {"arguments", json::array{}}}});
    answer("POST /ctl/list/exchanges/%2F", json::array{{{"name", ""}, {"type", "direct"}}});
    answer("POST /ctl/list/channels", json::array{});
    answer("POST /ctl/list/consumers/v", json::array{});
    start();
    EXPECT_EQ(run({"list_bindings"}), 0);
    EXPECT_EQ(
        out(),
        "Listing bindings for vhost /...\n"
        "source_name\tsource_kind\tdestination_name\tdestination_kind\trouting_key\targuments\n"
        "\texchange\tq\tqueue\tq\t[]\n");
    EXPECT_EQ(run({"list_exchanges"}), 0);
    EXPECT_EQ(out(), "Listing exchanges for vhost / ...\nname\ttype\n\tdirect\n");
    EXPECT_EQ(run({"list_channels"}), 0);
    EXPECT_EQ(out(), "Listing channels ...\n");
    EXPECT_EQ(asked(), R"({"columns":["pid","user","consumer_count","messages_unacknowledged"]})");
    EXPECT_EQ(run({"list_consumers", "-p", "v"}), 0);
    EXPECT_EQ(out(), "Listing consumers in vhost v ...\n");
    EXPECT_EQ(run({"list_queues", "--offline"}), 0);
    EXPECT_EQ(asked(), R"({"columns":["name","messages"],"offline":true})");
    EXPECT_EQ(run({"list_unresponsive_queues"}), 0);
    EXPECT_EQ(asked(), R"({"columns":["name","messages"],"offline":true})");
}

TEST_F(OperateVerbs, TablesInErlangsNotation) {
    const json::array table{
        json::array{"x-b", "bool", true},
        json::array{"x-n", "void", "undefined"},
        json::array{
            "x-list",
            "array",
            json::array{
                json::array{"signedint", 1},
                json::array{"longstr", "two"},
                json::array{"table", json::array(1, {"k", "binary", "v"})}}},
        json::array{"x-tab", "table", json::array(1, {"z", "signedint", -3})},
        json::array{"x-bytes", "binary", json::array{97, 98, 0, 255}},
        json::array{"x-u", "longstr", "ü\"q\\"}};
    answer("POST /ctl/list/queues/%2F", json::array{{{"name", "q"}, {"arguments", table}}});
    answer("POST /ctl/list/connections", json::array{{{"protocol", json::array{0, 9, 1}}}});
    start();
    EXPECT_EQ(run({"-s", "list_queues", "arguments"}), 0);
    EXPECT_EQ(
        out(),
        R"([{"x-b",true},{"x-n",undefined},{"x-list",[1,"two",[{"k",<<"v">>}]]},{"x-tab",[{"z",-3}]},)"
        R"({"x-bytes",<<97,98,0,255>>},{"x-u","ü\"q\\"}])"
        "\n");
    EXPECT_EQ(run({"-s", "list_connections", "protocol"}), 0);
    EXPECT_EQ(out(), "{0,9,1}\n");
}

TEST_F(OperateVerbs, MoreHealthChecks) {
    for (const char* const check :
         {"protocol-listener/amqp",
          "alarms",
          "certificate-expiration/7.000000/days",
          "certificate-expiration/3.500000/days"})
        answer(std::string("GET /health/checks/") + check, json::object{{"status", "ok"}});
    answer("GET /health/checks/protocol-listener/mqtt", json::object{{"status", "failed"}}, 503);
    answer(
        "GET /health/checks/port-listener/1",
        json::object{{"status", "failed"}, {"ports", json::array{5672}}},
        503);
    start();
    EXPECT_EQ(run({"-q", "check_protocol_listener", "amqp"}, "rabbitmq-diagnostics"), 0);
    EXPECT_EQ(out(), "A listener for protocol amqp is running on node rabbit@h.\n");
    EXPECT_EQ(run({"-q", "check_protocol_listener", "mqtt"}, "rabbitmq-diagnostics"), 69);
    EXPECT_EQ(run({"-q", "check_port_listener", "abc"}, "rabbitmq-diagnostics"), 65);
    EXPECT_EQ(run({"-q", "check_port_listener", "1"}, "rabbitmq-diagnostics"), 69);
    EXPECT_EQ(
        err(),
        "No listener for port 1 is active on node rabbit@h. Found listeners that use the following "
        "ports: 5672\n");
    EXPECT_EQ(run({"check_certificate_expiration", "--within", "1", "--unit", "weeks"}), 0);
    EXPECT_EQ(
        out(),
        "Checking certificate expiration on node rabbit@h ...\n"
        "No certificates are expiring within 1 week.\n");
    EXPECT_EQ(run({"check_certificate_expiration", "--within", "0.5", "--unit", "W"}), 0);
    EXPECT_NE(run({"check_certificate_expiration", "--unit", "eons"}), 0);
    EXPECT_NE(err().find("--unit must be"), std::string::npos);
    EXPECT_EQ(run({"--formatter", "json", "alarms"}), 0);
    EXPECT_EQ(out(), "{\"alarms\":[],\"node\":\"rabbit@h\",\"result\":\"ok\"}\n");
}

TEST_F(OperateVerbs, TimeoutZeroIsOver) {
    start();
    EXPECT_EQ(run({"-t", "0", "list_queues", "-n", "rabbit@h"}), 75);
    EXPECT_EQ(
        err(), "Error: operation list_queues on node rabbit@h timed out. Timeout value used: 0\n");
}

TEST_F(OperateVerbs, ThereIsNoErlang) {
    start();
    EXPECT_EQ(run({"eval", "1+1."}), 69);
    EXPECT_EQ(err(), "Error:\neval is not supported: the broker has no Erlang runtime\n");
}

TEST_F(OperateVerbs, PluginsThatAreNotHereAreSaid) {
    EXPECT_EQ(
        run({"enable", "rabbitmq_management", "rabbitmq_sharding", "rabbitmq_peer_discovery_k8s"},
            "rabbitmq-plugins"),
        0);
    EXPECT_EQ(err(), "Warning: rabbitmq_sharding is not in this broker: queues are not sharded\n");
    EXPECT_EQ(run({"set", "rabbitmq_stream"}, "rabbitmq-plugins"), 0);
    EXPECT_EQ(
        err(),
        "Warning: rabbitmq_stream is not in this broker: no listener speaks AMQP 1.0 or the stream "
        "protocol\n");
}

}  // namespace
}  // namespace lvt::broker

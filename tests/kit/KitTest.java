package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.rabbitmq.client.Channel;
import com.rabbitmq.client.Connection;
import com.rabbitmq.client.ConnectionFactory;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests the jar. The variable SCENARIOS has the path of scenarios.json. */
class KitTest {
    @RegisterExtension
    static Leveret shared = Leveret.perClass(new Options().set("default_vhost", "a b"));
    /** Spring reads the properties before JUnit calls the extension. */
    static final Map<String, String> SPRING = shared.springProperties();
    static final Settling PATIENT = new Settling().timeout(Duration.ofMinutes(1));

    final Map<String, Fault> faults = new HashMap<>();

    @TestFactory
    Stream<DynamicTest> scenarios() throws IOException {
        return Json.objects(Json.parse(scenarioText())).stream().map(scenario ->
            DynamicTest.dynamicTest((String) scenario.get("name"), () -> {
                Options options = new Options();
                try (TestBroker mq = new TestBroker(
                        scenario.containsKey("strict") ? options.strict() : options)) {
                    Json.objects(scenario.get("steps")).forEach(step -> check(mq, step));
                }
            }));
    }

    @Nested
    class OneBrokerForTheClass {
        @RepeatedTest(2)
        void isResetAfterEachTest() {
            assertEquals(SPRING, shared.springProperties());
            shared.publish("", "jobs", "{\"id\": 1}");
            assertEquals(1, shared.published("jobs").size());
            assertEquals(Map.of("id", 1L), shared.published("jobs").get(0).json());
        }
    }

    @Test
    void springPropertiesDescribeTheBroker() {
        assertEquals("a b", SPRING.get("spring.rabbitmq.virtual-host"));
        assertEquals("127.0.0.1:" + URI.create(shared.url()).getPort(),
            SPRING.get("spring.rabbitmq.addresses"));
    }

    @Test
    void tlsAndCtl() throws IOException {
        try (TestBroker mq = new TestBroker(new Options().tls())) {
            assertTrue(mq.url().startsWith("amqps:"));
            assertTrue(Files.readString(mq.caFile()).contains("BEGIN CERTIFICATE"));
            assertTrue(mq.ctl("list_users").contains("guest"));
            assertThrows(KitError.class, () -> mq.ctl("list_uesrs"));
        }
    }

    @Test
    void aWrongSettingIsNamed() {
        TestBroker mq = new TestBroker(new Options().set("heartbaet", 1));
        assertTrue(assertThrows(IllegalStateException.class, mq::url).getMessage()
            .contains("heartbaet"));
    }

    @Test
    void aMistakeIsNamed() {
        KitError error = assertThrows(KitError.class, () -> shared.messages("jbos"));
        assertEquals("not_found", error.code());
        assertTrue(error.getMessage().contains("jbos"));
        Exception mistyped = assertThrows(IllegalArgumentException.class,
            () -> shared.publish("", "jobs", new byte[0], Map.of("messageId", "1")));
        assertTrue(mistyped.getMessage().contains("did you mean 'message_id'"));
    }

    @Test
    void filtersLookIntoMessages() {
        shared.publish("", "jobs", "{\"id\": 1}".getBytes(UTF_8),
            Map.of("headers", Map.of("tenant", "a")));
        shared.publish("", "jobs", "{\"id\": 2}");
        Filter publishes = Filter.kind("publish").timeout(Duration.ofMillis(10));
        assertEquals(1, shared.expect(publishes.header("tenant", "a").json("id", 1)).size());
        Filter second = publishes.predicate(event -> event.message().text().contains("2"));
        assertEquals(1, shared.expect(second).size());
        assertThrows(KitError.class, () -> shared.expect(second.count(2)));
        assertThrows(KitError.class, () -> shared.expect(second.count(0)));
    }

    @Test
    void aLostAckIsRedeliveredToAClientThatRecovers() throws Exception {
        ConnectionFactory factory = new ConnectionFactory();
        factory.setUri(shared.url());
        factory.setNetworkRecoveryInterval(10);
        try (Connection connection = factory.newConnection()) {
            Channel channel = connection.createChannel();
            channel.queueDeclare("work", true, false, false, null);
            channel.basicConsume("work", false,
                (tag, got) -> channel.basicAck(got.getEnvelope().getDeliveryTag(), false),
                tag -> {});
            shared.fault(Rule.of("lose_ack").queue("work"));
            shared.publish("", "work", "1");
            shared.settle(PATIENT);
            assertEquals(List.of(false, true),
                shared.events(Filter.kind("deliver")).stream().map(Event::redelivered).toList());
        }
    }

    @Test
    void anAutomaticAckMustBeIgnoredOnPurpose() throws Exception {
        ConnectionFactory factory = new ConnectionFactory();
        factory.setUri(shared.url());
        try (Connection connection = factory.newConnection()) {
            Channel channel = connection.createChannel();
            String queue = channel.queueDeclare().getQueue();
            channel.basicConsume(queue, true, (tag, got) -> {}, tag -> {});
            shared.publish("", queue, "1");
            assertEquals("auto_ack", assertThrows(KitError.class, shared::settle).code());
            shared.advanceAndSettle(Duration.ofMinutes(5), PATIENT.ignoreAutoAck());
        }
    }

    @Test
    void aQueueOutlivesTheCrashOfItsLeader() {
        try (TestBroker mq = new TestBroker(new Options().nodes(3))) {
            assertEquals(3, mq.urls().size());
            mq.call("PUT", "/api/queues/%2F/jobs", Map.of("durable", true));
            mq.publish("", "jobs", "1");
            Node first = mq.leaderOf("jobs", Duration.ofMinutes(1));
            first.crash();
            assertNotEquals(first.index(), mq.leaderOf("jobs", Duration.ofMinutes(1)).index());
            assertEquals("1", mq.messages("jobs").get(0).text());
        }
    }

    @Test
    void damagedJsonIsParsedOrRejected() throws IOException {
        String text = scenarioText();
        Random random = new Random(1);
        for (int round = 0; round < 300; round++) {
            StringBuilder damaged = new StringBuilder(text);
            damaged.setCharAt(random.nextInt(text.length()), "{}[]\",:\\u-1e ".charAt(round % 13));
            Object value;
            try {
                value = Json.parse(damaged.toString());
            } catch (IllegalArgumentException rejected) {
                assertTrue(rejected.getMessage().startsWith("malformed JSON"));
                continue;
            }
            assertEquals(value, Json.parse(Json.write(value)));
        }
        for (String bad : List.of("", "[1,]", "[,1]", "{\"a\"}", "\"\\u1\"", "[".repeat(9999))) {
            assertThrows(IllegalArgumentException.class, () -> Json.parse(bad));
        }
    }

    /** JUnit skips a static class when it runs KitTest. test_jar.py expects these to fail. */
    static class Failing {
        @RegisterExtension
        Leveret mq = Leveret.perTest();

        @Test
        void withAMistypedKey() {
            assertTrue(mq.publish("amq.direct", "craeted", "1"));
        }

        @Test
        void withARuleThatNeverFires() {
            mq.fault(Rule.of("lose_confirm"));
        }
    }

    static String scenarioText() throws IOException {
        return Files.readString(Path.of(System.getenv("SCENARIOS")));
    }

    void check(TestBroker mq, Map<String, Object> step) {
        if (step.containsKey("error")) {
            KitError error = assertThrows(KitError.class, () -> callMethod(mq, step));
            String text = error.code() + " " + error.getMessage();
            assertTrue(text.contains((String) step.get("error")), text);
            return;
        }
        Object reply = callMethod(mq, step);
        if (step.containsKey("reply")) {
            assertEquals(step.get("reply"), project(reply, step.get("reply")), step.toString());
        }
    }

    /** Returns the parts of the value that the pattern names. */
    static Object project(Object value, Object pattern) {
        if (pattern instanceof Map<?, ?> keys) {
            Map<Object, Object> parts = new HashMap<>();
            keys.forEach((key, part) -> parts.put(key, project(field(value, (String) key), part)));
            return parts;
        }
        if (value instanceof List<?> items && pattern instanceof List<?> parts
                && items.size() == parts.size()) {
            return IntStream.range(0, items.size())
                .mapToObj(index -> project(items.get(index), parts.get(index))).toList();
        }
        return value;
    }

    static Object field(Object value, String key) {
        if (value instanceof Message message) {
            boolean text = Arrays.equals(message.text().getBytes(UTF_8), message.body());
            return key.equals("properties") ? message.properties()
                : text ? message.text() : Base64.getEncoder().encodeToString(message.body());
        }
        if (value instanceof Event event) {
            return key.matches("body|properties") ? field(event.message(), key) : event.get(key);
        }
        return Json.object(value).get(key);
    }

    static <T extends Request<T>> T withAll(T request, Map<String, Object> fields) {
        for (Map.Entry<String, Object> field : fields.entrySet()) {
            request = request.with(field.getKey(), field.getValue());
        }
        return request;
    }

    Object callMethod(TestBroker mq, Map<String, Object> step) {
        String[] call = ((String) step.get("call")).split(" ");
        String[] path = call[1].split("/");
        String name = path.length > 4 ? URLDecoder.decode(path[4], UTF_8) : "";
        Map<String, Object> body = Json.object(step.get("body"));
        switch (call[0] + " " + path[2]) {
            case "POST exchanges" -> {
                String payload = (String) body.get("payload");
                byte[] data = body.get("payload_encoding").equals("base64")
                    ? Base64.getDecoder().decode(payload) : payload.getBytes(UTF_8);
                return Map.of("routed", mq.publish(name.replace("amq.default", ""),
                    (String) body.get("routing_key"), data, Json.object(body.get("properties"))));
            }
            case "POST messages" -> {
                int count = ((Long) body.getOrDefault("count", 1000L)).intValue();
                return Map.of("messages", mq.messages((String) body.get("queue"), count));
            }
            case "POST events" -> {
                Filter filter = withAll(Filter.any(), body);
                return Map.of("events",
                    body.containsKey("count") ? mq.expect(filter) : mq.events(filter));
            }
            case "POST faults" -> {
                Fault fault = mq.fault(withAll(Rule.of((String) body.get("do")), body));
                faults.put(Long.toString(fault.id()), fault);
                return Map.of("id", fault.id(), "fired", fault.fired());
            }
            case "POST leader" -> {
                return Map.of("node", (long) mq.leaderOf((String) body.get("queue")).index());
            }
            case "POST definitions" -> mq.define(Json.write(body));
            case "POST settle" -> {
                List<?> empty = (List<?>) body.getOrDefault("empty", List.of());
                Settling options = new Settling()
                    .timeout(Duration.ofMillis((Long) body.get("timeout_ms")))
                    .empty(empty.toArray(new String[0]));
                mq.settle(body.containsKey("ignore_lost_consumers")
                    ? options.ignoreLostConsumers() : options);
            }
            case "POST consumers" -> mq.waitForConsumer(
                (String) body.get("queue"), 1, Duration.ofMillis((Long) body.get("timeout_ms")));
            case "POST verify" -> mq.verify();
            case "POST clock" -> moveClock(mq, body);
            case "DELETE faults" -> faults.get(path[3]).close();
            case "POST nodes" -> Map.<Object, Runnable>of(
                "stop", mq::stop, "crash", mq::crash, "start", mq::start).get(body.get("do")).run();
            case "POST heal" -> mq.heal();
            case "POST reset" -> mq.reset();
            default -> {
                return mq.call(call[0], call[1], null);
            }
        }
        return null;
    }

    static void moveClock(TestBroker mq, Map<String, Object> body) {
        if (body.containsKey("freeze")) {
            mq.freeze((Boolean) body.get("freeze"));
        } else if (body.containsKey("settle")) {
            mq.advanceAndSettle(Duration.ofMillis((Long) body.get("advance_ms")));
        } else {
            mq.advance(Duration.ofMillis((Long) body.get("advance_ms")));
        }
    }
}

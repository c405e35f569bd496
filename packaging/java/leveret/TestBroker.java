package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toList;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * A broker in memory with a record, a clock and faults that the test controls. It starts at its
 * first use, and runs until {@link #close()} or until the JVM ends. This class needs no JUnit;
 * {@link Leveret} adds the extension. A call that fails throws {@link KitError}.
 */
public class TestBroker implements AutoCloseable {
    private final Options options;
    private KitProcess process;

    public TestBroker() {
        this(new Options());
    }

    public TestBroker(Options options) {
        this.options = options;
    }

    /** Returns the AMQP URL of the first node, with the default user and virtual host. */
    public String url() {
        return describe("amqp_url");
    }

    /** Returns the AMQP URLs of all nodes. */
    public List<String> urls() {
        return nodes().stream().map(Node::url).collect(toList());
    }

    public String httpUrl() {
        return describe("http_url");
    }

    public String sqsUrl() {
        return describe("sqs_url");
    }

    public String stompUrl() {
        return describe("stomp_url");
    }

    public String webStompUrl() {
        return describe("web_stomp_url");
    }

    public String mqttUrl() {
        return describe("mqtt_url");
    }

    public String webMqttUrl() {
        return describe("web_mqtt_url");
    }

    public String token() {
        return describe("token");
    }

    /** Returns the CA's certificate in PEM format. It requires {@link Options#tls()}. */
    public Path caFile() {
        return Path.of(Objects.requireNonNull(describe("ca_file"), "the option tls is not set"));
    }

    /** Runs {@code leveret ctl} on the first node, and returns its output. */
    public String ctl(String... words) {
        return node(0).ctl(words);
    }

    /** Returns the properties that point Spring Boot's AMQP client at this broker. */
    public Map<String, String> springProperties() {
        URI first = URI.create(url());
        String addresses = urls().stream().map(URI::create)
            .map(uri -> uri.getHost() + ":" + uri.getPort()).collect(joining(","));
        return Map.of(
            "spring.rabbitmq.host", first.getHost(),
            "spring.rabbitmq.port", Integer.toString(first.getPort()),
            "spring.rabbitmq.addresses", addresses,
            "spring.rabbitmq.username", describe("user"),
            "spring.rabbitmq.password", describe("password"),
            "spring.rabbitmq.virtual-host", describe("vhost"));
    }

    /**
     * Calls a route of the kit or of the HTTP API. The body and the reply are null or consist of
     * maps, lists, strings, numbers and booleans.
     */
    public Object call(String method, String path, Object body) {
        return process().call(method, path, body);
    }

    /** Imports the content of a definitions file. */
    public void define(String json) {
        post("/api/definitions", Json.parse(json));
    }

    /** Publishes a persistent message, and returns whether it has reached a queue. */
    public boolean publish(String exchange, String routingKey, String body) {
        return publish(exchange, routingKey, body.getBytes(UTF_8), Map.of());
    }

    /** The properties have the HTTP API's names, such as "headers" and "message_id". */
    public boolean publish(
            String exchange, String routingKey, byte[] body, Map<String, ?> properties) {
        Map<String, Object> all = new HashMap<>(properties);
        all.putIfAbsent("delivery_mode", 2);
        String path = pathOf("exchanges", exchange.isEmpty() ? "amq.default" : exchange);
        try {
            return (Boolean) post(path + "/publish", Map.of(
                "routing_key", routingKey, "properties", all,
                "payload", Base64.getEncoder().encodeToString(body), "payload_encoding", "base64"))
                .get("routed");
        } catch (KitError error) {
            if (error.getMessage().contains("unknown property")) {
                throw new IllegalArgumentException(error.getMessage(), error);
            }
            throw error;
        }
    }

    /** Returns the queue's first 1,000 ready messages, and changes nothing. */
    public List<Message> messages(String queue) {
        return messages(queue, 1000);
    }

    public List<Message> messages(String queue, int count) {
        Map<String, Object> reply = post("/test/messages", Map.of("queue", queue, "count", count));
        return Json.objects(reply.get("messages")).stream().map(Message::new).collect(toList());
    }

    /** Waits up to five seconds until the queue has a consumer. */
    public void waitForConsumer(String queue) {
        waitForConsumer(queue, 1, Duration.ofSeconds(5));
    }

    public void waitForConsumer(String queue, int count, Duration timeout) {
        post("/test/consumers",
            Map.of("queue", queue, "count", count, "timeout_ms", timeout.toMillis()));
    }

    /** Returns the recorded events that match, oldest first. */
    public List<Event> events(Filter filter) {
        long began = System.nanoTime();
        List<Event> found = new ArrayList<>();
        // The broker cannot run a predicate, so each round asks it for the missing number.
        for (Filter round = filter;;) {
            Map<String, Object> reply = post("/test/events", round.fields);
            Json.objects(reply.get("events")).stream().map(Event::new).filter(filter.predicate)
                .forEach(found::add);
            int count = (int) filter.number("count", 0);
            if (found.size() >= count) {
                return found;
            }
            Duration left = Duration.ofMillis(filter.number("timeout_ms", 5000))
                .minusNanos(System.nanoTime() - began);
            if (left.toMillis() <= 0) {
                throw new KitError(found.size() + " of " + count
                    + " expected events satisfy the predicate", "timeout");
            }
            round = filter.after((Long) reply.get("last")).count(count - found.size())
                .timeout(left);
        }
    }

    /**
     * Waits until an event matches, or the filter's count of them. Past events count too. A count
     * of 0 fails if an event matches.
     */
    public List<Event> expect(Filter filter) {
        int count = (int) filter.number("count", 1);
        List<Event> found = events(filter.count(count).with("expects_none", count == 0));
        if (count == 0 && !found.isEmpty()) {
            throw new KitError("expected no event, but " + found.size() + " match", "unexpected");
        }
        return found;
    }

    /** The name is an exchange, or a queue that is addressed through the default exchange. */
    public List<Message> published(String name) {
        Objects.requireNonNull(name, "name");
        return events(Filter.kind("publish").with("known_name", name)).stream().map(Event::message)
            .filter(message -> name.equals(message.exchange())
                || message.exchange().isEmpty() && name.equals(message.routingKey()))
            .collect(toList());
    }

    /** Waits up to five seconds until consumers have acknowledged all that they can receive. */
    public void settle() {
        settle(new Settling());
    }

    /** The queues named by {@code empty} must be empty even if they have no consumer. */
    public void settle(Duration timeout, String... empty) {
        settle(new Settling().timeout(timeout).empty(empty));
    }

    public void settle(Settling options) {
        post("/test/settle", options.fields);
    }

    /** Moves the clock of TTLs, delays and other timeouts of messages and queues. */
    public void advance(Duration duration) {
        post("/test/clock", Map.of("advance_ms", duration.toMillis()));
    }

    /** Moves the clock, and settles before the first deadline on the way and after each one. */
    public void advanceAndSettle(Duration duration) {
        advanceAndSettle(duration, new Settling());
    }

    public void advanceAndSettle(Duration duration, Settling options) {
        post("/test/clock",
            options.with("advance_ms", duration.toMillis()).with("settle", true).fields);
    }

    /** Stops the clock, so that only {@link #advance} moves it. */
    public void freeze() {
        freeze(true);
    }

    public void freeze(boolean frozen) {
        post("/test/clock", Map.of("freeze", frozen));
    }

    public Fault fault(Rule rule) {
        return new Fault(this, (Long) post("/test/faults", rule.fields).get("id"));
    }

    /** Blocks publishers, as a resource alarm does, until the fault is released. */
    public Fault block() {
        return fault(Rule.of("block"));
    }

    public List<Node> nodes() {
        return Json.objects(process().description.get("nodes")).stream()
            .map(fields -> new Node(this, fields)).collect(toList());
    }

    public Node node(int index) {
        return nodes().get(index);
    }

    /** Waits up to five seconds until a reachable node leads or owns the queue. */
    public Node leaderOf(String queue) {
        return leaderOf(queue, Duration.ofSeconds(5));
    }

    public Node leaderOf(String queue, Duration timeout) {
        Map<String, Object> query = Map.of("queue", queue, "timeout_ms", timeout.toMillis());
        return node(((Long) post("/test/leader", query).get("node")).intValue());
    }

    public void isolate(int index) {
        node(index).isolate();
    }

    /** Restores all links between the nodes. */
    public void heal() {
        post("/test/heal", Map.of());
    }

    /** Stops every node, as an operator would. */
    public void stop() {
        nodes().forEach(Node::stop);
    }

    /** Crashes every node. */
    public void crash() {
        nodes().forEach(Node::crash);
    }

    /** Starts the nodes that are down, on their old ports. */
    public void start() {
        nodes().forEach(Node::start);
    }

    /** Empties the queues, the record and the rules. Definitions and connections stay. */
    public void reset() {
        post("/test/reset", Map.of("verify", true));
    }

    /** Returns the last events and the queues as text, or the reason why it cannot. */
    public String report() {
        try {
            return (String) Json.object(call("GET", "/test/report", null)).get("text");
        } catch (KitError error) {
            return error.getMessage();
        }
    }

    /** Throws KitError if a fault rule has not fired as often as it asks for. */
    public void verify() {
        post("/test/verify", Map.of());
    }

    /** Ends the broker. The next use of this object starts a new one. */
    @Override
    public synchronized void close() {
        if (process != null) {
            process.close();
            process = null;
        }
    }

    synchronized boolean isRunning() {
        return process != null;
    }

    private synchronized KitProcess process() {
        if (process == null) {
            try {
                process = new KitProcess(options.words);
            } catch (IOException error) {
                throw new UncheckedIOException(
                    "the test broker did not start: " + error.getMessage(), error);
            }
        }
        return process;
    }

    private String describe(String key) {
        return (String) process().description.get(key);
    }

    private Map<String, Object> post(String path, Object body) {
        return Json.object(call("POST", path, body));
    }

    private String pathOf(String collection, String name) {
        String path = String.join("/", "/api", collection,
            URLEncoder.encode(describe("vhost"), UTF_8), URLEncoder.encode(name, UTF_8));
        return path.replace("+", "%20");
    }
}

package leveret;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** One node of a test broker. It keeps its ports and its store while it is down. */
public final class Node {
    private final TestBroker broker;
    private final Map<String, Object> fields;

    Node(TestBroker broker, Map<String, Object> fields) {
        this.broker = broker;
        this.fields = fields;
    }

    public int index() {
        return ((Long) fields.get("index")).intValue();
    }

    /** Returns the AMQP URL, with the default user and virtual host. */
    public String url() {
        return (String) fields.get("amqp_url");
    }

    public String sqsUrl() {
        return (String) fields.get("sqs_url");
    }

    public String stompUrl() {
        return (String) fields.get("stomp_url");
    }

    public String webStompUrl() {
        return (String) fields.get("web_stomp_url");
    }

    public String mqttUrl() {
        return (String) fields.get("mqtt_url");
    }

    public String webMqttUrl() {
        return (String) fields.get("web_mqtt_url");
    }

    public String managementUrl() {
        return (String) fields.get("management_url");
    }

    /** Runs {@code leveret ctl} on this node, and returns its output and its errors. */
    public String ctl(String... words) {
        String directory = (String) fields.get("ctl_dir");
        if (directory == null) {
            throw new KitError("ctl needs a writable temporary directory", "unavailable");
        }
        try {
            List<String> command = new ArrayList<>(List.of("ctl", "--data-dir", directory));
            command.addAll(List.of(words));
            return KitProcess.ctl(command);
        } catch (IOException error) {
            throw new UncheckedIOException("ctl did not run", error);
        }
    }

    /** Closes the node's connections with code 320, and keeps everything durable. */
    public void stop() {
        perform("stop");
    }

    /** Drops the node's connections, and loses what it has not committed. */
    public void crash() {
        perform("crash");
    }

    public void start() {
        perform("start");
    }

    /** Cuts the links to the other nodes until the broker heals them. Clients stay connected. */
    public void isolate() {
        perform("isolate");
    }

    private void perform(String action) {
        broker.call("POST", "/test/nodes/" + index(), Map.of("do", action));
    }
}

package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.Map;

/** A message, with the exchange and the routing key that it was published with. */
public final class Message {
    private final Map<String, Object> fields;
    private final String key;

    /** The key names the body: it is "payload" in the HTTP API, and "body" in an event. */
    Message(Map<String, Object> fields, String key) {
        this.fields = fields;
        this.key = key;
    }

    public String exchange() {
        return (String) fields.get("exchange");
    }

    public String routingKey() {
        return (String) fields.get("routing_key");
    }

    public byte[] body() {
        String text = (String) fields.get(key);
        return "base64".equals(fields.get(key + "_encoding"))
            ? Base64.getDecoder().decode(text) : text.getBytes(UTF_8);
    }

    /** Returns the body, decoded as UTF-8. */
    public String text() {
        return new String(body(), UTF_8);
    }

    /** Returns the body, parsed as JSON: a Map, List, String, Long, Double, Boolean or null. */
    public Object json() {
        return Json.parse(text());
    }

    /** The keys are those of the HTTP API, such as {@code content_type}. */
    public Map<String, Object> properties() {
        return Json.object(fields.get("properties"));
    }

    public Map<String, Object> headers() {
        return Json.object(properties().get("headers"));
    }

    @Override
    public String toString() {
        return "Message(" + exchange() + ", " + routingKey() + ", " + text() + ")";
    }
}

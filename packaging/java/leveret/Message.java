package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Base64;
import java.util.Map;

/** A message, with the exchange and the routing key that it was published with. */
public final class Message {
    private final Map<String, Object> fields;

    Message(Map<String, Object> fields) {
        this.fields = fields;
    }

    public String exchange() {
        return (String) fields.get("exchange");
    }

    public String routingKey() {
        return (String) fields.get("routing_key");
    }

    public byte[] body() {
        String text = (String) fields.get("body");
        return "base64".equals(fields.get("body_encoding"))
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

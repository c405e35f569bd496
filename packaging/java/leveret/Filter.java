package leveret;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Predicate;

/** Selects events, for example {@code Filter.kind("dead_letter").queue("orders")}. */
public final class Filter extends Request<Filter> {
    final Predicate<Event> predicate;

    private Filter(Map<String, Object> fields, Predicate<Event> predicate) {
        super(fields, changed -> new Filter(changed, predicate));
        this.predicate = predicate;
    }

    public static Filter any() {
        return new Filter(Map.of(), event -> true);
    }

    public static Filter kind(String kind) {
        return any().with("kind", kind);
    }

    /** The message has this header with this value. */
    public Filter header(String name, Object value) {
        return withPart("headers", name, value);
    }

    /** The body is a JSON object with this field. A map matches if each of its keys does. */
    public Filter json(String name, Object value) {
        return withPart("json", name, value);
    }

    /** The predicate gets each event that matches the rest of the filter. */
    public Filter predicate(Predicate<Event> another) {
        return new Filter(fields, predicate.and(another));
    }

    long number(String name, long fallback) {
        Object value = fields.get(name);
        return value instanceof Number ? ((Number) value).longValue() : fallback;
    }

    private Filter withPart(String key, String name, Object value) {
        Map<String, Object> pattern = new LinkedHashMap<>(Json.object(fields.get(key)));
        pattern.put(name, value);
        return with(key, pattern);
    }

    /** Only events with a higher number match. */
    public Filter after(long number) {
        return with("after", number);
    }

    /** The call waits until this many events match. */
    public Filter count(int count) {
        return with("count", count);
    }

    /** The default is five seconds of real time. */
    public Filter timeout(Duration timeout) {
        return with("timeout_ms", timeout.toMillis());
    }
}

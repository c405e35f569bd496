package leveret;

import java.time.Duration;
import java.util.Map;

/** Selects events, for example {@code Filter.kind("dead_letter").queue("orders")}. */
public final class Filter extends Request<Filter> {
    private Filter(Map<String, Object> fields) {
        super(fields, Filter::new);
    }

    public static Filter any() {
        return new Filter(Map.of());
    }

    public static Filter kind(String kind) {
        return any().with("kind", kind);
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

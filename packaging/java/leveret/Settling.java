package leveret;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The options of a wait until all work is done. Each method returns a changed copy. */
public final class Settling {
    final Map<String, Object> fields = new HashMap<>();

    /** The timeout is in real time, and its default is five seconds. */
    public Settling timeout(Duration timeout) {
        return with("timeout_ms", timeout.toMillis());
    }

    /** These queues must be empty even if they have no consumer. */
    public Settling empty(String... queues) {
        return with("empty", List.of(queues));
    }

    /** An automatic ack hides when the work ends, so it is an error without this option. */
    public Settling ignoreAutoAck() {
        return with("ignore_auto_ack", true);
    }

    /** The call does not wait for a consumer that a fault has taken away. */
    public Settling ignoreLostConsumers() {
        return with("ignore_lost_consumers", true);
    }

    Settling with(String name, Object value) {
        Settling changed = new Settling();
        changed.fields.putAll(fields);
        changed.fields.put(name, value);
        return changed;
    }
}

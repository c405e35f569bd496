package leveret;

import java.util.Map;

/** A rule that a test broker applies. A try statement releases it at the end of its block. */
public final class Fault implements AutoCloseable {
    private final TestBroker broker;
    private final long id;

    Fault(TestBroker broker, long id) {
        this.broker = broker;
        this.id = id;
    }

    public long id() {
        return id;
    }

    /** Returns how often the rule has fired. */
    public long fired() {
        Object rules = Json.object(broker.call("GET", "/test/faults", null)).get("faults");
        for (Map<String, Object> rule : Json.objects(rules)) {
            if (rule.get("id").equals(id)) {
                return (Long) rule.get("fired");
            }
        }
        throw new KitError("a reset has removed the rule " + id, "not_found");
    }

    /** Ends the rule, and lets everything that it holds continue. */
    public void release() {
        broker.call("DELETE", "/test/faults/" + id, null);
    }

    @Override
    public void close() {
        release();
    }
}

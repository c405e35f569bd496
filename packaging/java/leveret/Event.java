package leveret;

import java.util.Map;

/** One entry of the record. A field is null if it does not apply to the kind. */
public final class Event {
    private final Map<String, Object> fields;

    Event(Map<String, Object> fields) {
        this.fields = fields;
    }

    public long number() {
        return (Long) get("number");
    }

    public String kind() {
        return (String) get("kind");
    }

    public String queue() {
        return (String) get("queue");
    }

    public boolean redelivered() {
        return Boolean.TRUE.equals(get("redelivered"));
    }

    public Message message() {
        return fields.containsKey("body") ? new Message(fields) : null;
    }

    /** Returns any field by its name in the protocol, such as {@code code} or {@code queues}. */
    public Object get(String name) {
        return fields.get(name);
    }

    @Override
    public String toString() {
        return Json.write(fields);
    }
}

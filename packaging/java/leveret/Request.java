package leveret;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Function;

/** The fields that a filter and a rule share. Each method returns a changed copy. */
public abstract class Request<T> {
    final Map<String, Object> fields;
    private final Function<Map<String, Object>, T> constructor;

    Request(Map<String, Object> fields, Function<Map<String, Object>, T> constructor) {
        this.fields = fields;
        this.constructor = constructor;
    }

    /** Sets any field by its name in the protocol. */
    public T with(String name, Object value) {
        Map<String, Object> changed = new LinkedHashMap<>(fields);
        changed.put(name, value);
        return constructor.apply(changed);
    }

    /** The name is the client's {@code connection_name}. */
    public T connection(String name) {
        return with("connection", name);
    }

    public T exchange(String name) {
        return with("exchange", name);
    }

    public T routingKey(String key) {
        return with("routing_key", key);
    }

    public T queue(String name) {
        return with("queue", name);
    }

    public T node(int index) {
        return with("node", index);
    }
}

package leveret;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The options of a test broker. Each method returns a changed copy. */
public final class Options {
    final List<String> words = new ArrayList<>();

    /** Imports a definitions file or folder before clients can connect. */
    public Options definitions(Path path) {
        return with("--definitions", path.toString());
    }

    /** The count is 1, 3 or 5. */
    public Options nodes(int count) {
        return with("--nodes", Integer.toString(count));
    }

    /** The profile is "rabbitmq", which is the default, "3.13", "4.2" or "leveret". */
    public Options like(String profile) {
        return with("--like", profile);
    }

    /** Only the features of the profile's RabbitMQ and of the named plugins exist. */
    public Options strict() {
        return with("--strict");
    }

    /** Names an enabled plugin of that RabbitMQ, such as "rabbitmq_shovel". */
    public Options plugin(String name) {
        return with("--plugins", name);
    }

    /** The URLs are amqps, and clients must trust {@link TestBroker#caFile()}. */
    public Options tls() {
        return with("--tls");
    }

    /** Sets a key of leveret.conf. */
    public Options set(String key, Object value) {
        return with("--set", key + "=" + value);
    }

    /** Sets the size limit of the record. */
    public Options recordBytes(long limit) {
        return with("--record-bytes", Long.toString(limit));
    }

    /** Sends the broker's log to standard error. */
    public Options log() {
        return with("--log");
    }

    private Options with(String... more) {
        Options changed = new Options();
        changed.words.addAll(words);
        changed.words.addAll(List.of(more));
        return changed;
    }
}

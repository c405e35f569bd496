package leveret;

import java.util.Map;

/** Describes a fault, for example {@code Rule.of("nack").exchange("orders").skip(2)}. */
public final class Rule extends Request<Rule> {
    private Rule(Map<String, Object> fields) {
        super(fields, Rule::new);
    }

    public static Rule of(String action) {
        return new Rule(Map.of("do", action));
    }

    /** The trigger is a method such as {@code basic.publish}, or {@code now}. */
    public Rule on(String trigger) {
        return with("on", trigger);
    }

    /** This many matches pass before the rule fires. */
    public Rule skip(int count) {
        return with("skip", count);
    }

    /** The rule fires this often. Zero means until it is released. */
    public Rule times(int count) {
        return with("times", count);
    }
}

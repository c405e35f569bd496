package leveret;

/** A call of the test broker has failed. JUnit reports it as a failed assertion. */
public final class KitError extends AssertionError {
    private static final long serialVersionUID = 1;

    private final String code;

    KitError(String reason, String code) {
        super(reason);
        this.code = code;
    }

    /** Returns the protocol's name for the error, such as {@code timeout}. */
    public String code() {
        return code;
    }
}

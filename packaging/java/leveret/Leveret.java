package leveret;

import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.opentest4j.TestAbortedException;

/**
 * A test broker as an extension of JUnit 5:
 * {@code @RegisterExtension static Leveret mq = Leveret.perClass();}
 *
 * <p>A test that fails prints the last events and the queues to standard error. A test that
 * passes fails after all if a fault rule has not fired as often as it asks for.
 */
public final class Leveret extends TestBroker implements BeforeAllCallback,
        AfterTestExecutionCallback, AfterEachCallback, AfterAllCallback {
    private final boolean shared;
    /** JUnit calls the class callbacks for nested classes too. */
    private final AtomicInteger openClasses = new AtomicInteger();

    private Leveret(Options options, boolean shared) {
        super(options);
        this.shared = shared;
    }

    /** Returns one broker for a class, which is reset after each test. The field must be static. */
    public static Leveret perClass() {
        return perClass(new Options());
    }

    public static Leveret perClass(Options options) {
        return new Leveret(options, true);
    }

    /** Returns a new broker for each test. In an instance field, tests can run in parallel. */
    public static Leveret perTest() {
        return perTest(new Options());
    }

    public static Leveret perTest(Options options) {
        return new Leveret(options, false);
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        openClasses.incrementAndGet();
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        Throwable failure = context.getExecutionException().orElse(null);
        if (!isRunning()) {
            return;
        }
        if (failure instanceof TestAbortedException) {
            // The reset after a skipped test does not fail for rules that a report has shown.
            report();
            return;
        }
        if (failure != null) {
            System.err.println(report());
            return;
        }
        try {
            verify();
        } catch (KitError error) {
            System.err.println(report());
            throw error;
        }
    }

    @Override
    public void afterEach(ExtensionContext context) {
        // An instance field gets no class callbacks, so its broker must end here.
        if (!shared || openClasses.get() == 0) {
            close();
        } else if (isRunning()) {
            reset();
        }
    }

    @Override
    public void afterAll(ExtensionContext context) {
        if (openClasses.decrementAndGet() == 0) {
            close();
        }
    }
}

package testimony;

import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;

/**
 * One operation on one node.
 *
 * <p>An argument is null, a {@code Boolean}, a {@code String}, a {@code List}, a {@code Map} or a
 * number. A whole number is a {@code Long}, or a {@code BigInteger} if it does not fit. Any other
 * number is a {@code BigDecimal}.
 */
public final class Call {
    private final Map<?, ?> init;
    private final Map<?, ?> request;

    Call(Map<?, ?> init, Map<?, ?> request) {
        this.init = init;
        this.request = request;
    }

    /** {@return the operation's name, such as "read"} */
    public String operation() {
        return field(request, "f", String.class);
    }

    /** {@return the key, or null if the operation has none} */
    public String key() {
        return request.get("key") == null ? null : field(request, "key", String.class);
    }

    /** {@return the argument, or null if the operation has none} */
    public Object value() {
        return request.get("value");
    }

    /** {@return the value that a cas expects} */
    public Object oldValue() {
        return request.get("old");
    }

    /** {@return the value that a cas or a create writes} */
    public Object newValue() {
        return request.get("new");
    }

    /**
     * {@return the calling process, or -1 for status and digest} After an unknown outcome, a client
     * continues under a new number, but {@code process() % clients()} stays the same.
     */
    public long process() {
        return request.containsKey("process") ? field(request, "process", Long.class) : -1;
    }

    /** {@return the number of the run's clients} */
    public int clients() {
        return Math.toIntExact(field(init, "clients", Long.class));
    }

    /** {@return the node's name, such as "n1"} */
    public String node() {
        return field(request, "node", String.class);
    }

    /** {@return the node's host} */
    public String host() {
        return field(request, "host", String.class);
    }

    /** {@return the node's port} */
    public int port() {
        return Math.toIntExact(field(request, "port", Long.class));
    }

    /** {@return the node's host and port, for a socket} */
    public InetSocketAddress address() {
        return new InetSocketAddress(host(), port());
    }

    /**
     * {@return the time after which Testimony stops waiting} Give it to your driver, because
     * nothing interrupts a handler.
     */
    public Duration timeout() {
        return Duration.ofMillis(field(init, "timeout_ms", Long.class));
    }

    /** {@return the run's workload, such as "register"} */
    public String workload() {
        return field(init, "workload", String.class);
    }

    /** {@return the isolation level that the run asks of the database, or null} */
    public String isolation() {
        return init.get("isolation") == null ? null : field(init, "isolation", String.class);
    }

    static <T> T field(Map<?, ?> line, String name, Class<T> type) {
        Object value = line.get(name);
        if (!type.isInstance(value)) {
            throw new IllegalArgumentException(
                    "`" + name + "` must be a " + type.getSimpleName() + ", but is " + value);
        }
        return type.cast(value);
    }
}

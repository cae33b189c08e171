package testimony;

import java.io.Closeable;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Deque;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Records the history of one test, on one clock. Threads may share it.
 *
 * <pre>{@code
 * try (var history = new Recorder("kv", Path.of("history.jsonl"))) {
 *     history.run("write", "x", 1, () -> store.put("x", 1));
 *     history.call("read", "x", null, () -> store.get("x"));
 *     Checker.check(history);
 * }
 * }</pre>
 *
 * <p>An operation has completed if its body returns, and has failed if the body throws a {@link
 * FailedException}. After any other exception its outcome is unknown. All exceptions propagate.
 *
 * <p>An invocation is in the file before its body runs, so a killed JVM leaves a valid history.
 */
public final class Recorder implements Closeable {
    private static final Set<String> READS = Set.of(
            "read", "get", "contains", "dequeue", "drain", "txn", "poll", "committed-offset",
            "watch");
    private static final Set<String> ANSWERED_UPDATES =
            Set.of("cas", "acquire", "renew", "generate", "echo");

    /**
     * The body of an operation that has an answer.
     *
     * @param <T> the type of the answer
     * @param <E> what it throws
     */
    @FunctionalInterface
    public interface Body<T, E extends Exception> {
        /**
         * Calls your system once, and waits for its answer.
         *
         * @return the answer, such as the value read or whether a cas matched
         * @throws E if the operation did not complete
         */
        T call() throws E;
    }

    /**
     * The body of an operation that has no answer.
     *
     * @param <E> what it throws
     */
    @FunctionalInterface
    public interface VoidBody<E extends Exception> {
        /**
         * Calls your system once, and waits until the operation has completed.
         *
         * @throws E if the operation did not complete
         */
        void run() throws E;
    }

    /**
     * How many operations have each outcome.
     *
     * @param completed those that returned
     * @param failed those that certainly did not happen
     * @param unknown all others, including the open ones
     */
    public record Counts(long completed, long failed, long unknown) {}

    private final String model;
    private final Path file;
    private final Journal journal;
    private final AtomicLong processes = new AtomicLong();
    private final Deque<Session> idle = new ConcurrentLinkedDeque<>();

    /**
     * Starts a history.
     *
     * @param model the model, such as "kv" or "queue"
     * @param file the file to write, which is replaced if it exists
     * @throws IOException if the file cannot be written
     */
    public Recorder(String model, Path file) throws IOException {
        this.model = Objects.requireNonNull(model);
        this.file = file.toAbsolutePath();
        // Unlike a channel, this stream stays open if a thread is interrupted while it writes.
        journal = new Journal(new FileOutputStream(file.toFile()));
        // A run places the operations of its workload program among its faults by this time.
        String started = Instant.now().toString();
        journal.begin(Json.of(Map.of("testimony", 1, "model", model, "started", started)));
    }

    /**
     * Records an operation and its answer, on any idle process.
     *
     * @param <T> the type of the answer
     * @param <E> what the body throws
     * @param operation its name, such as "read"
     * @param key the object, or null if there is only one
     * @param value the argument, or null; for a cas, a list of the old and the new value
     * @param body the code that calls your system
     * @return the body's answer
     * @throws E if the body throws it
     */
    public <T, E extends Exception> T call(
            String operation, Object key, Object value, Body<T, E> body) throws E {
        if (model.equals("mutex")) {
            throw refuse("a lock belongs to a process: use Recorder.session()");
        }
        Session session = Objects.requireNonNullElseGet(idle.poll(), this::session);
        try {
            return session.call(operation, key, value, body);
        } finally {
            idle.push(session);
        }
    }

    /**
     * Records an operation that has no answer, on any idle process.
     *
     * @param <E> what the body throws
     * @param operation its name, such as "write"
     * @param key the object, or null if there is only one
     * @param value the argument, or null
     * @param body the code that calls your system
     * @throws E if the body throws it
     */
    public <E extends Exception> void run(
            String operation, Object key, Object value, VoidBody<E> body) throws E {
        call(operation, key, value, withoutAnswer(operation, body));
    }

    /** {@return a new sequential client, for locks and for session guarantees} */
    public Session session() {
        return new Session();
    }

    /** {@return the numbers of operations so far, for a test to assert that enough completed} */
    public Counts counts() {
        return journal.counts();
    }

    /** {@return the absolute path of the history} */
    public Path file() {
        return file;
    }

    /**
     * Ends the history. Open operations stay unknown, and new ones are refused.
     *
     * @throws IOException if any event could not be recorded
     */
    @Override
    public void close() throws IOException {
        journal.close();
    }

    /** A client that runs one operation at a time. The history calls it a process. */
    public final class Session {
        private final AtomicBoolean busy = new AtomicBoolean();
        private long process = processes.getAndIncrement();

        private Session() {}

        /**
         * Records an operation of this client, and its answer.
         *
         * @param <T> the type of the answer
         * @param <E> what the body throws
         * @param operation its name, such as "read"
         * @param key the object, or null if there is only one
         * @param value the argument, or null; for a cas, a list of the old and the new value
         * @param body the code that calls your system
         * @return the body's answer
         * @throws E if the body throws it
         */
        public <T, E extends Exception> T call(
                String operation, Object key, Object value, Body<T, E> body) throws E {
            if (busy.getAndSet(true)) {
                throw refuse("this session has an open operation: use one for each thread");
            }
            try {
                Json argument = snapshot(value);
                requireWholeCharacters(operation, argument);
                var call = new Journal.Invocation(
                        process, operation, snapshot(key), isUpdate(operation, argument));
                journal.invoke(call, argument);
                T result = perform(call, body);
                Json answer = snapshot(result);
                journal.ok(call, answerField(operation, argument, answer), answer);
                return result;
            } finally {
                busy.set(false);
            }
        }

        /**
         * Records an operation of this client that has no answer.
         *
         * @param <E> what the body throws
         * @param operation its name, such as "write"
         * @param key the object, or null if there is only one
         * @param value the argument, or null
         * @param body the code that calls your system
         * @throws E if the body throws it
         */
        public <E extends Exception> void run(
                String operation, Object key, Object value, VoidBody<E> body) throws E {
            call(operation, key, value, withoutAnswer(operation, body));
        }

        private <T, E extends Exception> T perform(Journal.Invocation call, Body<T, E> body)
                throws E {
            try {
                return body.call();
            } catch (FailedException failure) {
                journal.fail(call, Objects.toString(failure.getMessage(), "failed"));
                throw failure;
            } catch (Throwable thrown) {
                // After a timeout, a process may hold the lock and must be able to release it.
                if (!model.equals("mutex")) {
                    process = processes.getAndIncrement();
                }
                journal.unknown(call, thrown.toString());
                throw thrown;
            }
        }
    }

    boolean updatesTestedNothing() {
        return journal.updatesTestedNothing();
    }

    private <E extends Exception> Body<Void, E> withoutAnswer(String operation, VoidBody<E> body) {
        // Java lets a lambda drop its result, and the read would then seem to have found nothing.
        boolean hasAnswer = READS.contains(operation) || ANSWERED_UPDATES.contains(operation);
        if (hasAnswer && !model.equals("own")) {
            throw refuse("`" + operation + "` needs its answer: use `call` instead of `run`");
        }
        return () -> {
            body.run();
            return null;
        };
    }

    private boolean isUpdate(String operation, Json argument) {
        // The checker itself refuses transactions in which no read shows a write.
        if (READS.contains(operation) || model.equals("txn")) {
            return false;
        }
        // Only its program knows the functions of the model "own". Its reads seldom have arguments.
        return !model.equals("own") || !argument.isNull();
    }

    /** Returns the field in which the model expects the answer, or null if there is no answer. */
    private String answerField(String operation, Json argument, Json answer) {
        if (model.equals("own")) {
            return "result";
        }
        boolean hasPositions = model.equals("log") || model.equals("watch");
        return switch (operation) {
            case "cas" -> "swapped";
            case "read" -> hasPositions && !argument.isNull() ? "result" : "value";
            case "get", "dequeue", "drain", "txn", "generate" -> "value";
            case "contains", "acquire", "renew", "echo", "poll", "watch" -> "result";
            default -> answer.isNull() ? null : "result";
        };
    }

    // The checker joins appended strings by their spelling. Two escaped halves of a character would
    // differ from the whole one that a read returns, and written lines cannot be respelt.
    private void requireWholeCharacters(String operation, Json argument) {
        if (model.equals("kv")
                && operation.equals("append")
                && JsonParser.parse(argument.text()) instanceof String text
                && Bytes.startsInsideACharacter(text)) {
            throw refuse("an append starts inside a character: record binary values in hex");
        }
    }

    private Json snapshot(Object value) {
        try {
            return Json.of(value);
        } catch (RuntimeException | Error error) {
            journal.lose(error);
            throw error;
        }
    }

    private IllegalArgumentException refuse(String reason) {
        var error = new IllegalArgumentException(reason);
        journal.lose(error);
        return error;
    }
}

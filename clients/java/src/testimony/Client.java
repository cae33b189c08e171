package testimony;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.LineNumberReader;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * Speaks Testimony's client protocol for the code that calls your system.
 *
 * <pre>{@code
 * Client.open()
 *         .on("read", call -> store.get(call.address(), call.key()))
 *         .on("write", call -> store.put(call.address(), call.key(), call.value()))
 *         .serve();
 * }</pre>
 */
public final class Client {
    private static final long PROTOCOL = 1;

    /** The code for one operation. Many threads call it at once. */
    @FunctionalInterface
    public interface Handler {
        /**
         * Calls your system once, and waits for its answer.
         *
         * @param call the node and the arguments
         * @return the value read, whether a cas matched, or null if the operation has no answer
         * @throws FailedException if the operation did not take effect, and never will
         * @throws Exception if the outcome is unknown
         */
        Object handle(Call call) throws Exception;
    }

    private final InputStream in;
    private final OutputStream out;
    private final Map<String, Handler> handlers = new HashMap<>();
    private final Set<Class<?>> traced = ConcurrentHashMap.newKeySet();

    Client(InputStream in, OutputStream out) {
        this.in = in;
        this.out = out;
    }

    /**
     * Takes over standard input and output, and points {@code System.out} at standard error, so
     * that a stray print cannot break the protocol. Call it before you create a driver or a logger,
     * which may keep the old {@code System.out}.
     *
     * @return a client that offers no operation yet
     */
    public static Client open() {
        System.setOut(System.err);
        return new Client(System.in, new FileOutputStream(FileDescriptor.out));
    }

    /**
     * Offers an operation.
     *
     * @param operation its name, such as "read"
     * @param handler the code that performs it
     * @return this client
     */
    public Client on(String operation, Handler handler) {
        if (handlers.putIfAbsent(operation, Objects.requireNonNull(handler)) != null) {
            throw new IllegalArgumentException("`" + operation + "` already has a handler");
        }
        return this;
    }

    /**
     * Answers Testimony's calls until standard input ends. It does not wait for open calls then.
     *
     * @throws IOException if standard input is unreadable, or does not follow the protocol
     */
    public void serve() throws IOException {
        var requests = new LineNumberReader(new InputStreamReader(in, UTF_8.newDecoder()));
        // The pool has no bound, because calls that hang on one node must not delay the others.
        ExecutorService threads = Executors.newCachedThreadPool(Client::daemon);
        try {
            dispatch(requests, threads);
        } catch (IllegalArgumentException error) {
            String place = "line " + requests.getLineNumber() + " of standard input: ";
            throw new IOException(place + error.getMessage(), error);
        } finally {
            threads.shutdown();
        }
    }

    private void dispatch(BufferedReader requests, Executor threads) throws IOException {
        Map<?, ?> init = next(requests);
        if (init == null) {
            return;
        }
        long protocol = Call.field(init, "protocol", Long.class);
        if (protocol != PROTOCOL) {
            throw new IOException(
                    "Testimony speaks protocol " + protocol + ": upgrade this package");
        }
        send(ok(Call.field(init, "id", Long.class), handlers.keySet()));
        for (Map<?, ?> request = next(requests); request != null; request = next(requests)) {
            long id = Call.field(request, "id", Long.class);
            var call = new Call(init, request);
            Handler handler = handlers.get(call.operation());
            if (handler == null) {
                throw new IllegalArgumentException("`" + call.operation() + "` has no handler");
            }
            threads.execute(() -> send(perform(id, handler, call)));
        }
    }

    private static Map<?, ?> next(BufferedReader requests) throws IOException {
        String line = requests.readLine();
        if (line == null) {
            return null;
        }
        if (JsonParser.parse(line) instanceof Map<?, ?> request) {
            return request;
        }
        throw new IllegalArgumentException("expected a JSON object");
    }

    private Json perform(long id, Handler handler, Call call) {
        try {
            return ok(id, handler.handle(call));
        } catch (ElsewhereException refusal) {
            return error(id, "elsewhere", refusal.getMessage());
        } catch (FailedException failure) {
            return error(id, "fail", failure.getMessage());
        } catch (Throwable thrown) {
            // Every id needs an answer, even after an Error such as a driver's missing class.
            if (traced.add(thrown.getClass())) {
                thrown.printStackTrace();
            }
            return error(id, "unknown", thrown.toString());
        }
    }

    private static Json ok(long id, Object value) {
        return Json.of(Map.of("id", id, "type", "ok", "value", Json.of(value)));
    }

    private static Json error(long id, String type, String reason) {
        return Json.of(Map.of("id", id, "type", type, "error", Objects.toString(reason, type)));
    }

    private void send(Json answer) {
        synchronized (out) {
            try {
                out.write(answer.line());
            } catch (IOException error) {
                throw new UncheckedIOException("Testimony no longer reads the answers", error);
            }
        }
    }

    private static Thread daemon(Runnable task) {
        var thread = new Thread(task, "testimony-call");
        thread.setDaemon(true);
        return thread;
    }
}

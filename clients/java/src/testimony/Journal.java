package testimony;

import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** Writes and counts the events of a history. Its lock orders both their lines and their times. */
final class Journal {
    private static final Set<String> EMPTY = Set.of("null", "false", "0", "\"\"", "[]", "{}");

    /** What the two events of an operation share. */
    record Invocation(long process, String operation, Json key, boolean isUpdate) {}

    private final OutputStream out;
    private final long start = System.nanoTime();
    private long time;
    private boolean closed;
    // Why the first event was lost. Tests ignore exceptions of single calls, so `close` repeats it.
    private Throwable loss;

    private long invoked;
    private long completed;
    private long failed;
    private long updatesNotDeclined;
    private boolean anyEffect;

    Journal(OutputStream out) {
        this.out = out;
    }

    synchronized void begin(Json header) throws IOException {
        try {
            out.write(header.line());
        } catch (IOException error) {
            out.close();
            throw error;
        }
    }

    /** Throws unless the line was written, since an unrecorded update would accuse the system. */
    synchronized void invoke(Invocation call, Json argument) {
        if (closed) {
            throw new IllegalStateException("the recorder is closed");
        }
        if (loss != null) {
            throw new IllegalStateException("an earlier event was not recorded: " + loss, loss);
        }
        write(call, "invoke", Map.of("value", argument));
        invoked++;
        if (call.isUpdate()) {
            updatesNotDeclined++;
        }
    }

    /** Records a completion. With a null field, the event has no answer. */
    synchronized void ok(Invocation call, String field, Json answer) {
        if (!write(call, "ok", field == null ? Map.of() : Map.of(field, answer))) {
            return;
        }
        completed++;
        if (!call.isUpdate()) {
            anyEffect |= !EMPTY.contains(answer.text());
        } else if (answer.text().equals("false")) {
            // A cas that did not match, for example.
            updatesNotDeclined--;
        } else {
            anyEffect = true;
        }
    }

    synchronized void fail(Invocation call, String reason) {
        if (write(call, "fail", Map.of("error", reason))) {
            failed++;
        }
    }

    synchronized void unknown(Invocation call, String reason) {
        write(call, "info", Map.of("error", reason));
    }

    /** Ends the recording, because an event could not be recorded. */
    synchronized void lose(Throwable cause) {
        if (loss == null) {
            loss = cause;
        }
    }

    synchronized Recorder.Counts counts() {
        return new Recorder.Counts(completed, failed, invoked - completed - failed);
    }

    /**
     * If no update took effect, every read of an empty object is right. A history with a single
     * update is exempt, so that a test can show what one failed or unknown update may do.
     */
    synchronized boolean updatesTestedNothing() {
        return !anyEffect && updatesNotDeclined > 1;
    }

    synchronized void close() throws IOException {
        closed = true;
        out.close();
        if (loss != null) {
            throw new IOException("the history is incomplete: " + loss, loss);
        }
    }

    /** Returns false if the recording has ended. The operation then stays open in the file. */
    private boolean write(Invocation call, String type, Map<String, Object> fields) {
        if (closed || loss != null) {
            return false;
        }
        // Equal times mean "concurrent", so a coarse clock would hide violations.
        time = Math.max(time + 1, System.nanoTime() - start);
        var event = new HashMap<>(fields);
        event.put("time", time);
        event.put("process", call.process());
        event.put("type", type);
        event.put("f", call.operation());
        if (!call.key().isNull()) {
            event.put("key", call.key());
        }
        try {
            out.write(Json.of(event).line());
            return true;
        } catch (IOException error) {
            lose(error);
            throw new UncheckedIOException("the history cannot be written", error);
        }
    }
}

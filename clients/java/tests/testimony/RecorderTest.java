package testimony;

import static testimony.Tests.assertContains;
import static testimony.Tests.assertEquals;
import static testimony.Tests.assertThrows;

import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import testimony.CheckError.Kind;
import testimony.Recorder.Counts;
import testimony.Tests.Test;

/** The real binary judges these recordings. */
final class RecorderTest {
    private static final int THREADS = 16;
    private static final int ROUNDS = 50;

    @Test
    static void aCorrectRegisterPassesUnderManyThreads() throws Exception {
        Recorder history = newRecorder("register");
        var register = new AtomicReference<Long>();
        exercise(history, register::get, register::set);
        assertEquals(new Counts(THREADS * ROUNDS * 2, 0, 0), Checker.check(history));
        List<Long> times = column(history.file(), "time").stream().map(Long.class::cast).toList();
        assertEquals(times.stream().distinct().sorted().toList(), times);
    }

    @Test
    static void aRegisterWithACopyForEachThreadIsAViolation() throws Exception {
        Recorder history = newRecorder("register");
        var register = new ThreadLocal<Long>();
        exercise(history, register::get, register::set);
        assertVerdict(Kind.VIOLATION, history.file() + ".html", history);
        assertContains("<html", Files.readString(Path.of(history.file() + ".html")));
    }

    @Test
    static void aWriteThatThrewMayHaveTakenEffect() throws Exception {
        Recorder history = newRecorder("kv");
        writeAndThrow(history, new IOException("timeout"));
        writeAndThrow(history, new RuntimeException(new FailedException("last try")));
        history.call("read", "x", null, () -> 1);
        assertEquals(new Counts(1, 0, 2), Checker.check(history));
        assertEquals(List.of(0L, 0L, 1L, 1L, 2L, 2L), column(history.file(), "process"));
    }

    @Test
    static void aFailedWriteMustNotTakeEffect() throws Exception {
        Recorder history = newRecorder("kv");
        history.call("read", "x", null, () -> null);
        writeAndThrow(history, new FailedException("aborted"));
        history.call("read", "x", null, () -> 1);
        assertVerdict(Kind.VIOLATION, "read", history);
        assertEquals(new Counts(2, 1, 0), history.counts());
    }

    @Test
    static void aHistoryThatTestedNothingDoesNotPass() throws Exception {
        assertVerdict(Kind.NO_VERDICT, "no operation completed", newRecorder("kv"));
        Recorder history = newRecorder("kv");
        writeAndThrow(history, new IOException("timeout"));
        writeAndThrow(history, new IOException("timeout"));
        history.call("read", "x", null, () -> null);
        assertVerdict(Kind.NO_VERDICT, "no update completed", history);
    }

    @Test
    static void optionsReachTheBinaryAndUndecidedDoesNotPass() throws Exception {
        Recorder history = newRecorder("kv");
        for (int round = 0; round < 10; round++) {
            writeAndThrow(history, new IOException("timeout"));
            history.call("cas", "x", List.of(1, 2), () -> true);
        }
        assertVerdict(Kind.UNDECIDED, "step", history, "--step-limit", "1");
        assertVerdict(Kind.NO_VERDICT, "--misspelt", history, "--misspelt");
        assertEquals(new Counts(10, 0, 10), Checker.check(history, "--follow"));
    }

    @Test
    static void theCheckerSeesTheAnswersOfEachModel() throws Exception {
        record Step(String operation, Object value, Object answer) {}
        record Case(String model, Step first, Step second, Object wrongAnswer) {}
        BigInteger large = BigInteger.TEN.pow(30);
        var write = new Step("write", large, null);
        var send = new Step("send", 7, 0);
        List<Case> cases = List.of(
                new Case("kv", write, new Step("read", null, large), large.add(BigInteger.ONE)),
                new Case("kv", write, new Step("cas", List.of(1, 2), false), true),
                new Case("kv", write, new Step("contains", null, true), false),
                new Case("set", new Step("add", 7, true), new Step("add", 7, false), true),
                new Case("queue", new Step("enqueue", 7, null), new Step("dequeue", null, 7), null),
                new Case("log", new Step("append", 7, 0), new Step("read", 0, 7), null),
                new Case("stream", send, new Step("poll", 0, List.of(List.of(0, 7))),
                        List.of(List.of(0, 8))),
                new Case("watch", new Step("write", 7, 1),
                        new Step("watch", 1, List.of(List.of(1, "x", 7))),
                        List.of(List.of(1, "x", 8))),
                new Case("unique-ids", new Step("generate", null, 1),
                        new Step("generate", null, 2), 1));
        for (Case each : cases) {
            Recorder right = newRecorder(each.model);
            right.call(each.first.operation, "x", each.first.value, each.first::answer);
            right.call(each.second.operation, "x", each.second.value, each.second::answer);
            assertEquals(new Counts(2, 0, 0), Checker.check(right));

            Recorder wrong = newRecorder(each.model);
            wrong.call(each.first.operation, "x", each.first.value, each.first::answer);
            wrong.call(each.second.operation, "x", each.second.value, each::wrongAnswer);
            assertVerdict(Kind.VIOLATION, each.second.operation, wrong);
        }
    }

    @Test
    static void aSessionMayReleaseALockAfterATimeout() throws Exception {
        Recorder history = newRecorder("mutex");
        Recorder.Session owner = history.session();
        assertThrows(IOException.class, "timeout", () -> owner.call("acquire", null, null, () -> {
            throw new IOException("timeout");
        }));
        owner.run("release", null, null, () -> {});
        history.session().call("acquire", null, null, () -> true);
        assertEquals(new Counts(2, 0, 1), Checker.check(history));
        assertEquals(List.of(0L, 0L, 0L, 0L, 1L, 1L), column(history.file(), "process"));
    }

    @Test
    static void aBodyMayReuseItsBuffersAndBeInterrupted() throws Exception {
        Recorder history = newRecorder("kv");
        byte[] buffer = {'a'};
        history.run("write", buffer, buffer, () -> {
            buffer[0] = 'b';
            Thread.currentThread().interrupt();
        });
        assertEquals(true, Thread.interrupted());
        history.call("read", "a", null, () -> "a");
        assertEquals(new Counts(2, 0, 0), Checker.check(history));
    }

    @Test
    static void aMistakeFailsTheCheckEvenIfTheTestCaughtIt() throws Exception {
        assertRefused("kv", "Object", history -> history.call("read", "x", null, Object::new));
        assertRefused("kv", "its answer", history -> history.run("read", "x", null, () -> {}));
        assertRefused("mutex", "session", history -> history.run("release", "x", null, () -> {}));
        for (Object half : List.of(new byte[] {(byte) 0xa9}, "\ude00")) {
            assertRefused("kv", "inside", history -> history.run("append", "x", half, () -> {}));
        }
        assertRefused("kv", "open operation", history -> {
            Recorder.Session session = history.session();
            session.run("write", "x", 1, () -> session.run("write", "x", 2, () -> {}));
        });
    }

    @Test
    static void aWriteErrorEndsTheRecording() throws IOException {
        OutputStream broken = OutputStream.nullOutputStream();
        broken.close();
        var journal = new Journal(broken);
        var call = new Journal.Invocation(0, "write", Json.of("x"), true);
        assertThrows(UncheckedIOException.class, "written", () -> journal.invoke(call, Json.of(1)));
        assertThrows(
                IllegalStateException.class, "earlier", () -> journal.invoke(call, Json.of(2)));
        assertThrows(IOException.class, "incomplete", journal::close);
    }

    @Test
    static void closingLeavesOpenOperationsUnknownAndRunsNoMore() throws Exception {
        Recorder history = newRecorder("kv");
        history.run("write", "x", 1, history::close);
        assertThrows(IllegalStateException.class, "closed", () -> history.run("write", 1, 2, () -> {
            throw new AssertionError("an unrecorded write ran");
        }));
        assertEquals(new Counts(0, 0, 1), history.counts());
        assertEquals(List.of("invoke"), column(history.file(), "type"));
    }

    @Test
    static void aKilledRecordingKeepsItsEventsAndItsText() throws Exception {
        Path file = Tests.newFile(".jsonl");
        Process recording = Tests.jvm(HalfWay.class, file.toString()).start();
        try {
            assertEquals("half-way", recording.inputReader().readLine());
        } finally {
            recording.destroyForcibly().waitFor();
        }
        assertEquals(List.of("invoke", "invoke", "ok"), column(file, "type"));
        assertEquals(Arrays.asList(HalfWay.TEXT, null, HalfWay.TEXT), column(file, "value"));
        Checker.check(file, List.of());
    }

    /** Waits to be killed in the middle of a write, which a read has already seen. */
    static final class HalfWay {
        static final String TEXT = "Grüße, 世界 😀";

        public static void main(String[] arguments) throws Exception {
            var history = new Recorder("kv", Path.of(arguments[0]));
            history.run("write", "x", TEXT, () -> {
                history.call("read", "x", null, () -> TEXT);
                System.out.println("half-way");
                TimeUnit.MINUTES.sleep(1);
            });
        }
    }

    /** All threads write before any reads for the first time. After that they run freely. */
    private static void exercise(Recorder history, Supplier<Long> read, Consumer<Long> write)
            throws Exception {
        var values = new AtomicLong();
        var barrier = new CyclicBarrier(THREADS);
        Callable<Void> client = () -> {
            for (int round = 0; round < ROUNDS; round++) {
                long value = values.incrementAndGet();
                history.run("write", null, value, () -> write.accept(value));
                if (round == 0) {
                    barrier.await(60, TimeUnit.SECONDS);
                }
                history.call("read", null, null, read::get);
            }
            return null;
        };
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        try {
            for (Future<Void> result : threads.invokeAll(Collections.nCopies(THREADS, client))) {
                result.get();
            }
        } finally {
            threads.shutdown();
        }
    }

    private static Recorder newRecorder(String model) throws IOException {
        return new Recorder(model, Tests.newFile(".jsonl"));
    }

    /** Records a write of 1 to x that throws, and asserts that the exception propagates. */
    private static void writeAndThrow(Recorder history, Exception error) {
        Exception thrown = assertThrows(Exception.class, error.getMessage(), () ->
                history.run("write", "x", 1, () -> {
                    throw error;
                }));
        assertEquals(error, thrown);
    }

    private static void assertVerdict(Kind kind, String text, Recorder history, String... options) {
        var error = assertThrows(CheckError.class, text, () -> Checker.check(history, options));
        if (error.kind() != kind) {
            throw new AssertionError("expected " + kind + ", but got " + error.kind(), error);
        }
    }

    private static void assertRefused(String model, String reason, Consumer<Recorder> mistake)
            throws IOException {
        Recorder history = newRecorder(model);
        assertThrows(IllegalArgumentException.class, reason, () -> mistake.accept(history));
        assertThrows(IOException.class, reason, () -> Checker.check(history));
    }

    /** Returns one field of every event. */
    private static List<?> column(Path file, String field) throws IOException {
        return Files.readAllLines(file).stream()
                .skip(1)
                .map(line -> ((Map<?, ?>) JsonParser.parse(line)).get(field))
                .toList();
    }
}

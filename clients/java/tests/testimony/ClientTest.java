package testimony;

import static java.nio.charset.StandardCharsets.UTF_8;
import static testimony.Tests.assertContains;
import static testimony.Tests.assertEquals;
import static testimony.Tests.assertThrows;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import testimony.Tests.Test;

final class ClientTest {
    private static final String INIT = """
            {"id":0,"f":"init","protocol":1,"workload":"kv","isolation":null,"clients":10,\
            "timeout_ms":1500}
            """;

    @Test
    static void aHandlerSeesEveryFieldOfItsCall() throws IOException {
        try (var program = new Program()) {
            program.send("""
                    {"id":1,"f":"cas","key":"k","old":1,"new":2,"process":13,"node":"n2",\
                    "host":"127.0.0.1","port":8002,"unfamiliar":[]}""");
            assertEquals(
                    "[k, 1, 2, 13, 10, n2, /127.0.0.1:8002, PT1.5S, kv, null]",
                    program.receive().get("value"));
        }
    }

    @Test
    static void valuesAreExactInAnAsciiLocale() throws IOException {
        try (var program = new Program()) {
            Object value = List.of("Grüße, 世界 😀\n", Long.MAX_VALUE, BigInteger.TEN.pow(30));
            assertEquals(value, program.ask("echo", value).get("value"));
            assertEquals(true, program.ask("echo", null).containsKey("value"));
        }
    }

    @Test
    static void aStrayPrintGoesToStandardError() throws IOException {
        try (var program = new Program()) {
            assertEquals(Map.of("id", 1L, "type", "ok", "value", 7L), program.ask("echo", 7));
            assertContains("starting\nechoing\n", Files.readString(program.log));
        }
    }

    @Test
    static void onlyADeclaredFailureIsAFailure() throws IOException {
        try (var program = new Program()) {
            assertEquals("fail", program.ask("throw", "failed").get("type"));
            assertEquals("elsewhere", program.ask("throw", "elsewhere").get("type"));
            for (String kind : List.of("checked", "unchecked", "error", "wrapped", "checked")) {
                assertEquals("unknown", program.ask("throw", kind).get("type"));
            }
            assertEquals("unknown", program.ask("future", null).get("type"));
            Stream<String> log = Files.readString(program.log).lines();
            assertEquals(1L, log.filter("java.io.IOException: timeout"::equals).count());
        }
    }

    @Test
    static void callsRunConcurrentlyAndEachIsAnsweredOnce() throws IOException {
        try (var program = new Program()) {
            var open = new HashSet<Object>();
            for (long id = 1; id <= Program.PARTIES; id++) {
                open.add(id);
                program.send(Json.of(Map.of("id", id, "f", "meet")).text());
            }
            while (!open.isEmpty()) {
                Map<?, ?> answer = program.receive();
                assertEquals("ok", answer.get("type"));
                assertEquals(true, open.remove(answer.get("id")));
            }
        }
    }

    @Test
    static void theProgramEndsWithItsInputAlthoughACallHangs() throws Exception {
        try (var program = new Program()) {
            program.send("{\"id\":1,\"f\":\"meet\"}");
            program.process.getOutputStream().close();
            assertEquals(true, program.process.waitFor(20, TimeUnit.SECONDS));
            assertEquals(0, program.process.exitValue());
        }
    }

    @Test
    static void badInputIsRefusedWithAReason() {
        Map<String, String> reasons = Map.of(
                "[]", "line 1 of standard input: expected a JSON object",
                "{\"id\":0,\"protocol\":2}", "upgrade this package",
                INIT + "{\"id\":", "line 2 of standard input: expected a value at column 7",
                INIT + "{\"f\":\"read\"}", "`id` must be",
                INIT + "{\"id\":1,\"f\":\"read\"}", "`read` has no handler");
        reasons.forEach((input, reason) -> {
            var in = new ByteArrayInputStream(input.getBytes(UTF_8));
            var client = new Client(in, OutputStream.nullOutputStream());
            assertThrows(IOException.class, reason, client::serve);
        });
    }

    /** A client program in a JVM of its own, which has answered init. */
    static final class Program implements AutoCloseable {
        static final int PARTIES = 50;

        final Path log = Tests.newFile(".log");
        final Process process = Tests.jvm(Program.class).redirectError(log.toFile()).start();

        Program() throws IOException {
            send(INIT.strip());
            assertEquals(List.of("cas", "echo", "future", "meet", "throw"), receive().get("value"));
        }

        public static void main(String[] arguments) throws IOException {
            Client client = Client.open();
            System.out.println("starting");
            var barrier = new CyclicBarrier(PARTIES);
            client.on("meet", call -> barrier.await(60, TimeUnit.SECONDS));
            client.on("future", call -> new CompletableFuture<Void>());
            client.on("cas", call -> Arrays.toString(new Object[] {
                call.key(), call.oldValue(), call.newValue(), call.process(), call.clients(),
                call.node(), call.address(), call.timeout(), call.workload(), call.isolation()
            }));
            client.on("echo", call -> {
                System.out.println("echoing");
                return call.value();
            });
            client.on("throw", call -> {
                switch ((String) call.value()) {
                    case "failed" -> throw new FailedException(null);
                    case "elsewhere" -> throw new ElsewhereException("not the leader");
                    case "checked" -> throw new IOException("timeout");
                    case "error" -> throw new NoClassDefFoundError();
                    case "wrapped" -> throw new RuntimeException(new FailedException("last try"));
                    default -> throw new IllegalStateException();
                }
            });
            client.serve();
        }

        Map<?, ?> ask(String operation, Object value) throws IOException {
            send(Json.of(Map.of("id", 1, "f", operation, "value", Json.of(value))).text());
            return receive();
        }

        void send(String line) throws IOException {
            process.outputWriter(UTF_8).append(line).append('\n').flush();
        }

        Map<?, ?> receive() throws IOException {
            return (Map<?, ?>) JsonParser.parse(process.inputReader(UTF_8).readLine());
        }

        @Override
        public void close() {
            process.destroyForcibly();
        }
    }
}

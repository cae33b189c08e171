package testimony;

import java.io.IOException;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Runs the tests, and has their assertions. Their files stay in {@code java.io.tmpdir}. */
final class Tests {
    /** Marks a static method as a test. */
    @Retention(RetentionPolicy.RUNTIME)
    @interface Test {}

    public static void main(String[] arguments) throws IllegalAccessException {
        List<Method> tests = Stream.of(JsonTest.class, ClientTest.class, RecorderTest.class)
                .flatMap(suite -> Stream.of(suite.getDeclaredMethods()))
                .filter(method -> method.isAnnotationPresent(Test.class))
                .sorted(Comparator.comparing(Method::toString))
                .toList();
        int failed = 0;
        for (Method test : tests) {
            System.out.print(test.getName() + " ... ");
            try {
                test.invoke(null);
                System.out.println("ok");
            } catch (InvocationTargetException failure) {
                failure.getCause().printStackTrace(System.out);
                failed++;
            }
        }
        System.out.println((tests.size() - failed) + " passed, " + failed + " failed");
        System.exit(failed > 0 || tests.isEmpty() ? 1 : 0);
    }

    static void assertEquals(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("expected " + expected + ", but got " + actual);
        }
    }

    static void assertContains(String part, String text) {
        if (!text.contains(part)) {
            throw new AssertionError("expected `" + part + "` in: " + text);
        }
    }

    static <T extends Throwable> T assertThrows(
            Class<T> type, String message, Recorder.VoidBody<Exception> body) {
        try {
            body.run();
        } catch (Throwable thrown) {
            if (!type.isInstance(thrown)) {
                throw new AssertionError("expected " + type, thrown);
            }
            assertContains(message, thrown.toString());
            return type.cast(thrown);
        }
        throw new AssertionError("expected " + type + ", but nothing was thrown");
    }

    static Path newFile(String suffix) throws IOException {
        return Files.createTempFile("test-", suffix);
    }

    /** Prepares another JVM, whose default encoding is ASCII. */
    static ProcessBuilder jvm(Class<?> main, String... arguments) {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String classes = System.getProperty("java.class.path");
        // Since Java 18, the locale alone no longer sets the default encoding.
        var command = new ArrayList<>(
                List.of(java, "-Dfile.encoding=US-ASCII", "-cp", classes, main.getName()));
        command.addAll(List.of(arguments));
        var builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().put("LANG", "C");
        builder.environment().put("LC_ALL", "C");
        return builder;
    }
}

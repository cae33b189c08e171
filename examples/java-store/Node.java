// A store whose primary, n1, keeps the values in a journal. The other nodes forward to it.
// With MISTAKE=1, a node that cannot reach the primary repeats its last answer to a read.

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;

final class Node {
    private record Answer(int status, String body) {}

    private static final boolean MISTAKE = "1".equals(System.getenv("MISTAKE"));

    private final Map<String, String> values = new HashMap<>();
    private final Map<String, Answer> lastReads = new ConcurrentHashMap<>();
    private final RandomAccessFile journal;
    private final HttpClient client;
    /** The primary's address, or null on the primary. */
    private final String primary;

    private Node(String primary, Path path) throws IOException {
        this.primary = primary;
        client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        journal = new RandomAccessFile(path.toFile(), "rw");
        String text = Files.readString(path, StandardCharsets.ISO_8859_1);
        // A kill can tear the last line, which the node then never acknowledged.
        text = text.substring(0, text.lastIndexOf('\n') + 1);
        text.lines().map(line -> line.split(" ", 2)).forEach(pair -> values.put(pair[0], pair[1]));
        journal.setLength(text.length());
        journal.seek(text.length());
        journal.getFD().sync();
    }

    /** Performs {@code GET /KEY}, {@code PUT /KEY?VALUE} or {@code POST /KEY?OLD=NEW}. */
    private synchronized Answer perform(String method, String key, String query) {
        // An empty OLD matches an absent key.
        String actual = values.getOrDefault(key, "");
        if (method.equals("PUT") && query != null) {
            return store(key, query);
        }
        if (method.equals("POST") && query != null && query.startsWith(actual + "=")) {
            return store(key, query.substring(actual.length() + 1));
        }
        if (actual.isEmpty()) {
            return new Answer(404, "");
        }
        return new Answer(method.equals("GET") ? 200 : 409, actual);
    }

    private Answer store(String key, String value) {
        try {
            journal.write((key + " " + value + "\n").getBytes(StandardCharsets.ISO_8859_1));
            journal.getFD().sync();
        } catch (IOException error) {
            // The journal may now differ from the map, so only a replay can tell the value.
            error.printStackTrace();
            System.exit(1);
        }
        values.put(key, value);
        return new Answer(200, "");
    }

    private Answer forward(String method, URI target) {
        var request = HttpRequest.newBuilder(URI.create("http://" + primary + target))
                .method(method, HttpRequest.BodyPublishers.noBody())
                .timeout(Duration.ofMillis(700));
        try {
            // HttpClient repeats only GET and HEAD, so no update takes effect twice.
            var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
            return new Answer(response.statusCode(), response.body());
        } catch (ConnectException error) {
            return new Answer(503, "no connection to the primary; nothing was sent");
        } catch (IOException | InterruptedException error) {
            return new Answer(504, "no answer from the primary; the outcome is unknown");
        }
    }

    private void serve(HttpExchange exchange) throws IOException {
        try (exchange) {
            String method = exchange.getRequestMethod();
            URI target = exchange.getRequestURI();
            String key = target.getRawPath();
            Answer answer = primary == null
                    ? perform(method, key, target.getRawQuery())
                    : forward(method, target);
            if (MISTAKE && method.equals("GET")) {
                if (answer.status() < 500) {
                    lastReads.put(key, answer);
                }
                answer = lastReads.getOrDefault(key, answer);
            }
            byte[] body = answer.body().getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(answer.status(), body.length == 0 ? -1 : body.length);
            exchange.getResponseBody().write(body);
        }
    }

    public static void main(String[] args) throws IOException {
        if (args.length != 5) {
            System.err.println("usage: Node IP PORT PEER-PORT NAME=IP:PORT,... DATA");
            System.exit(2);
        }
        String primary = null;
        for (String peer : args[3].split(",")) {
            if (peer.startsWith("n1=")) {
                primary = peer.substring("n1=".length());
            }
        }
        // Otherwise each body waits 40 ms for the acknowledgement of its headers.
        System.setProperty("sun.net.httpserver.nodelay", "true");
        Node node = new Node(primary, Path.of(args[4], "journal"));
        for (String port : new String[] {args[2], args[1]}) {
            var address = new InetSocketAddress(args[0], Integer.parseInt(port));
            HttpServer server = HttpServer.create(address, 128);
            server.createContext("/", node::serve);
            server.setExecutor(Executors.newCachedThreadPool());
            server.start();
        }
    }
}

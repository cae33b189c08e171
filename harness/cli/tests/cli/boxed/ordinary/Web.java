import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;

/** The standard library's HTTP server and client, as drive.py describes them. */
public class Web {
    static void capitals(HttpExchange exchange) throws IOException {
        byte[] answer = new String(exchange.getRequestBody().readAllBytes()).toUpperCase().getBytes();
        exchange.sendResponseHeaders(200, answer.length);
        exchange.getResponseBody().write(answer);
        exchange.close();
    }

    static void post(HttpClient client, String url) throws IOException, InterruptedException {
        HttpRequest.BodyPublisher body = HttpRequest.BodyPublishers.ofFile(Path.of("body"));
        HttpRequest request = HttpRequest.newBuilder(URI.create(url)).POST(body).build();
        try {
            String answer = client.send(request, HttpResponse.BodyHandlers.ofString()).body();
            System.out.printf("%d %.8s%n", answer.length(), answer);
        } catch (ConnectException refused) {
            System.out.println("refused");
        }
    }

    public static void main(String[] args) throws IOException, InterruptedException {
        if (args[0].equals("serve")) {
            HttpServer server = HttpServer.create(new InetSocketAddress(Integer.parseInt(args[1])), 16);
            server.createContext("/", Web::capitals);
            server.start();
            return;
        }
        HttpClient client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        for (int place = 1; place < args.length; place++) {
            post(client, args[place]);
            post(client, args[place]);
        }
    }
}

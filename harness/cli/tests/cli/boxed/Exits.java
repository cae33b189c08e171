import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.ServerSocket;
import java.net.Socket;

/** A server that finds no key, and exits without a word at its first write. */
final class Exits {
    public static void main(String[] arguments) throws IOException {
        try (ServerSocket listener = new ServerSocket(Integer.parseInt(arguments[0]))) {
            while (true) {
                try (Socket client = listener.accept()) {
                    BufferedReader reader = new BufferedReader(new InputStreamReader(client.getInputStream()));
                    for (String line = reader.readLine(); line != null && !line.isEmpty(); line = reader.readLine()) {
                        if (line.contains("?")) {
                            giveUp();
                        }
                    }
                    client.getOutputStream().write("HTTP/1.0 404 Not Found\r\n\r\n".getBytes());
                }
            }
        }
    }

    private static void giveUp() {
        System.exit(3);
    }
}

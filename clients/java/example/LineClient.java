import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import testimony.Call;
import testimony.Client;
import testimony.ElsewhereException;

/** A client for nodes that answer the lines "GET key" and "SET key value" with "OK value". */
public final class LineClient {
    public static void main(String[] arguments) throws IOException {
        Client.open()
                .on("read", call -> ask(call, "GET " + call.key()))
                .on("write", call -> ask(call, "SET " + call.key() + " " + call.value()))
                .serve();
    }

    private static String ask(Call call, String request) throws IOException {
        int timeout = Math.toIntExact(call.timeout().toMillis());
        try (var node = new Socket()) {
            try {
                node.connect(call.address(), timeout);
            } catch (IOException error) {
                // Nothing was sent yet. Any later exception leaves the outcome unknown.
                throw new ElsewhereException("no connection: " + error.getMessage());
            }
            node.setSoTimeout(timeout);
            node.getOutputStream().write((request + "\n").getBytes(UTF_8));
            String answer = readLine(new BufferedInputStream(node.getInputStream()));
            if (!answer.startsWith("OK ")) {
                throw new IOException("the node answered: " + answer);
            }
            return answer.substring("OK ".length()).strip();
        }
    }

    // BufferedReader would return "OK 1" if the connection ended in the middle of "OK 17".
    private static String readLine(InputStream in) throws IOException {
        var line = new ByteArrayOutputStream();
        for (int next = in.read(); next != '\n'; next = in.read()) {
            if (next < 0) {
                throw new EOFException("the node closed the connection");
            }
            line.write(next);
        }
        return line.toString(UTF_8);
    }
}

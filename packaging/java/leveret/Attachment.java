package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A command at the kit that LEVERET_KIT_URL names. It runs as long as the connection lasts. */
final class Attachment {
    static final String VARIABLE = "LEVERET_KIT_URL";
    private static final int CONNECT_TIMEOUT_MS = 30_000;

    private final Socket socket = new Socket(Proxy.NO_PROXY);

    Attachment(List<String> arguments) throws IOException {
        URI url = URI.create(System.getenv(VARIABLE));
        // URI.getHost() rejects the underscores that names of containers may have.
        String[] parts = String.valueOf(url.getAuthority()).split("@|:(?=\\d+$)");
        if (!"leveret".equals(url.getScheme()) || parts.length != 3) {
            throw new IOException(VARIABLE + " must have the form leveret://TOKEN@HOST:PORT");
        }
        String request = Json.write(Map.of("token", parts[0], "host", parts[1],
            "arguments", arguments, "files", readFiles(arguments)));
        try {
            socket.connect(
                new InetSocketAddress(parts[1], Integer.parseInt(parts[2])), CONNECT_TIMEOUT_MS);
            socket.getOutputStream().write((request + "\n").getBytes(UTF_8));
        } catch (IOException error) {
            socket.close();
            throw new IOException("no kit answers at " + parts[1] + ":" + parts[2] + ", which "
                + VARIABLE + " names", error);
        }
    }

    /** Returns whether brokers run at a kit instead of in child processes. */
    static boolean isWanted() {
        return !System.getenv().getOrDefault(VARIABLE, "").isEmpty();
    }

    /** Closing this stream closes the connection. */
    InputStream output() throws IOException {
        return socket.getInputStream();
    }

    /** Asks the command to end. Its output ends when it has. */
    void end() {
        try {
            socket.shutdownOutput();
        } catch (IOException alreadyEnded) {
            // The reader of the output has closed the connection.
        }
    }

    /** The kit cannot see this machine's files. It reports one that is missing. */
    private static Map<String, Object> readFiles(List<String> arguments) throws IOException {
        Map<String, Object> files = new HashMap<>();
        for (int i = 1; i < arguments.size(); i++) {
            File file = new File(arguments.get(i));
            if (arguments.get(i - 1).equals("--definitions") && file.exists()) {
                files.put(arguments.get(i), read(file));
            }
        }
        return files;
    }

    private static Object read(File file) throws IOException {
        File[] entries = file.listFiles((folder, name) -> name.endsWith(".json"));
        if (entries == null) {
            return Files.readString(file.toPath());
        }
        Map<String, Object> folder = new HashMap<>();
        for (File entry : entries) {
            folder.put(entry.getName(), Files.readString(entry.toPath()));
        }
        return folder;
    }
}

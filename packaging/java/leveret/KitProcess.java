package leveret;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The process {@code leveret test}, and calls of its JSON protocol. It ends with the JVM. */
final class KitProcess {
    private final Process process;
    final Map<String, Object> description;
    private final BufferedReader lines;
    private final StringBuffer lastOutput = new StringBuffer();
    private final CompletableFuture<Void> outputEnded = new CompletableFuture<>();

    KitProcess(List<String> options) throws IOException {
        List<String> command = new ArrayList<>(List.of(Binary.path().toString(), "test"));
        command.addAll(options);
        ProcessBuilder builder = new ProcessBuilder(command);
        if (options.contains("--log")) {
            builder.redirectError(ProcessBuilder.Redirect.INHERIT);
        } else {
            builder.redirectErrorStream(true);
        }
        process = builder.start();
        lines = new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
        try {
            description = readDescription();
        } catch (IOException | RuntimeException error) {
            process.destroy();
            process.onExit().join();
            throw error;
        }
        Thread reader = new Thread(this::readOutput, "leveret output");
        reader.setDaemon(true);
        reader.start();
    }

    /** Returns the parsed reply, its text if it is not JSON, or null. A null body is not sent. */
    Object call(String method, String path, Object body) {
        byte[] data = body == null ? new byte[0] : Json.write(body).getBytes(UTF_8);
        try {
            HttpURLConnection connection = send(method, path, data);
            int status = connection.getResponseCode();
            String text;
            try (InputStream content =
                     status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
                text = content == null ? "" : new String(content.readAllBytes(), UTF_8);
            }
            Object reply = parse(text);
            if (status < 400) {
                return reply;
            }
            Map<String, Object> failure = Json.object(reply);
            // The kit's reasons are complete. Those of the HTTP API can be just "Not Found".
            String request = path.startsWith("/test") ? "" : method + " " + path + ": ";
            throw new KitError(request + failure.getOrDefault("reason", "status " + status),
                status == 404 ? "not_found" : (String) failure.getOrDefault("error", ""));
        } catch (IOException error) {
            throw new KitError(explain(error), "unavailable");
        }
    }

    /** Returns when the process has ended. */
    void close() {
        // Unlike Process.destroy(), this leaves the output open for the last warnings.
        process.toHandle().destroy();
        process.onExit().join();
        outputEnded.join();
    }

    private void readOutput() {
        try (lines) {
            lines.lines().forEach(this::take);
        } catch (IOException | UncheckedIOException error) {
            lastOutput.append('\n').append(error);
        } finally {
            outputEnded.complete(null);
        }
    }

    private void take(String line) {
        lastOutput.append('\n').append(line);
        if (line.startsWith("leveret: warning: ")) {
            System.err.println(line);
        }
    }

    private static Object parse(String text) {
        try {
            return Json.parse(text);
        } catch (IllegalArgumentException notJson) {
            return text.isEmpty() ? null : text;
        }
    }

    /** Says why a call got no reply. If the process has ended, this includes its last output. */
    private synchronized String explain(IOException error) {
        if (process.onExit().completeOnTimeout(null, 1, TimeUnit.SECONDS).join() == null) {
            return "the test broker does not reply: " + error;
        }
        outputEnded.join();
        return "the test broker has ended with status " + process.exitValue() + lastOutput;
    }

    private HttpURLConnection send(String method, String path, byte[] data) throws IOException {
        HttpURLConnection connection = (HttpURLConnection)
            URI.create(description.get("http_url") + path).toURL().openConnection(Proxy.NO_PROXY);
        connection.setRequestMethod(method);
        connection.setRequestProperty("Authorization", "Bearer " + description.get("token"));
        connection.setRequestProperty("Content-Type", "application/json");
        connection.setRequestProperty("Accept", "application/json");
        connection.setRequestProperty("Connection", "close");
        if (method.equals("POST") || method.equals("PUT")) {
            connection.setDoOutput(true);
            // In this mode the JDK never repeats a request by itself.
            connection.setFixedLengthStreamingMode(data.length);
            try (OutputStream output = connection.getOutputStream()) {
                output.write(data);
            }
        }
        return connection;
    }

    private Map<String, Object> readDescription() throws IOException {
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            if (line.startsWith("{")) {
                return Json.object(Json.parse(line));
            }
            take(line);
        }
        throw new IllegalStateException("the test broker did not start" + lastOutput);
    }
}

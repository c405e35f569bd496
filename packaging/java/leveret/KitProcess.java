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
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The process {@code leveret test}, and calls of its JSON protocol. It ends with the JVM. */
final class KitProcess {
    // Either the process is a child, or it runs at a kit.
    private Process process;
    private Attachment attachment;
    final Map<String, Object> description;
    private final boolean showsLog;
    private final BufferedReader lines;
    private final StringBuffer lastOutput = new StringBuffer();
    private final CompletableFuture<Void> outputEnded = new CompletableFuture<>();

    KitProcess(List<String> options) throws IOException {
        List<String> words = new ArrayList<>(List.of("test"));
        words.addAll(options);
        showsLog = options.contains("--log");
        if (Attachment.isWanted()) {
            attachment = new Attachment(words);
        } else {
            process = spawn(words);
        }
        lines = new BufferedReader(new InputStreamReader(
            process == null ? attachment.output() : process.getInputStream(), UTF_8));
        try {
            description = readDescription();
            if (attachment != null && description.containsKey("ca_certificate")) {
                Path file = Files.createTempFile("leveret-", ".pem");
                file.toFile().deleteOnExit();
                Files.writeString(file, (String) description.get("ca_certificate"));
                description.put("ca_file", file.toString());
            }
        } catch (IOException | RuntimeException error) {
            end();
            lines.close();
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

    /** Runs {@code leveret ctl}, here or at the kit, and returns its output and its errors. */
    static String ctl(List<String> words) throws IOException {
        String output;
        Object status;
        if (Attachment.isWanted()) {
            try (InputStream content = new Attachment(words).output()) {
                output = new String(content.readAllBytes(), UTF_8);
            }
            Map<String, Object> reply = Json.object(parse(output));
            status = reply.get("status");
            output = status == null ? output : "" + reply.get("output") + reply.get("errors");
        } else {
            Process child = spawn(words);
            child.getOutputStream().close();
            output = new String(child.getInputStream().readAllBytes(), UTF_8);
            status = (long) child.onExit().join().exitValue();
        }
        if (!Long.valueOf(0).equals(status)) {
            throw new KitError("ctl ended with " + status + ": " + output, "ctl");
        }
        return output;
    }

    /** Returns when the process has ended. */
    void close() {
        end();
        outputEnded.join();
    }

    private static Process spawn(List<String> words) throws IOException {
        List<String> command = new ArrayList<>(List.of(Binary.path().toString()));
        command.addAll(words);
        return new ProcessBuilder(command).redirectErrorStream(true).start();
    }

    private void end() {
        if (process == null) {
            attachment.end();
        } else {
            // Unlike Process.destroy(), this leaves the output open for the last warnings.
            process.toHandle().destroy();
            process.onExit().join();
        }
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
        if (showsLog || line.startsWith("leveret: warning: ")) {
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
        if (!outputEnded.thenApply(none -> true)
                .completeOnTimeout(false, 1, TimeUnit.SECONDS).join()) {
            return "the test broker does not reply: " + error;
        }
        String status =
            process == null ? "" : " with status " + process.onExit().join().exitValue();
        return "the test broker has ended" + status + lastOutput;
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

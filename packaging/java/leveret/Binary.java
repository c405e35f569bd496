package leveret;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;

/** Unpacks the jar's program and its libraries, once for each build and user. */
final class Binary {
    private static Path unpacked;

    private Binary() {}

    static synchronized Path path() throws IOException {
        if (unpacked == null) {
            unpacked = unpack();
        }
        return unpacked;
    }

    private static Path unpack() throws IOException {
        // The first line of the index identifies the build, and each other line names a file.
        List<String> index;
        try (InputStream content = resource("index")) {
            index = List.of(new String(content.readAllBytes(), StandardCharsets.UTF_8).split("\n"));
        }
        Path directory = cache().resolve(index.get(0));
        for (String name : index.subList(1, index.size())) {
            Path file = directory.resolve(name);
            if (Files.exists(file)) {
                continue;
            }
            // Several JVMs may unpack at once, so a file gets its name only when it is complete.
            Path partial = Files.createTempFile(
                Files.createDirectories(file.getParent()), "partial", "");
            try (InputStream content = resource(name)) {
                Files.copy(content, partial, StandardCopyOption.REPLACE_EXISTING);
                Files.setPosixFilePermissions(
                    partial, PosixFilePermissions.fromString("rwxr-xr-x"));
                Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
            } finally {
                Files.deleteIfExists(partial);
            }
        }
        return directory.resolve("leveret");
    }

    private static Path cache() throws IOException {
        String named = System.getenv("XDG_CACHE_HOME");
        Path cache = named == null || named.isEmpty()
            ? Path.of(System.getProperty("user.home"), ".cache") : Path.of(named);
        // A container's user often has no home, and the JVM then reports a relative path.
        Path own = cache.resolve("leveret");
        if (own.isAbsolute() && (own.toFile().mkdirs() || Files.isWritable(own))) {
            return own;
        }
        Path temporary = Files.createTempDirectory("leveret");
        Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(temporary.toFile())));
        return temporary;
    }

    private static void delete(File file) {
        File[] children = file.listFiles();
        if (children != null) {
            List.of(children).forEach(Binary::delete);
        }
        file.delete();
    }

    private static InputStream resource(String name) throws IOException {
        String platform = System.getProperty("os.name") + "-" + System.getProperty("os.arch");
        InputStream content = Binary.class.getResourceAsStream(platform + "/" + name);
        if (content == null) {
            throw new IOException("this jar of Leveret has no program for " + platform
                + ". Run `leveret kit` in a container, and set " + Attachment.VARIABLE
                + " to its URL (docs/testing.md)");
        }
        return content;
    }
}

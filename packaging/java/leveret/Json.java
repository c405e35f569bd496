package leveret;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Converts between JSON and Map, List, String, Long, Double, Boolean and null. */
final class Json {
    private static final Pattern LITERAL =
        Pattern.compile("true|false|null|-?(?:0|[1-9]\\d*)(\\.\\d+)?([eE][-+]?\\d+)?");
    private static final Pattern CODE_UNIT = Pattern.compile("[0-9a-fA-F]{4}");
    private static final int MAX_DEPTH = 500;

    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    /** Throws IllegalArgumentException if the text is not JSON. */
    static Object parse(String text) {
        Json parser = new Json(text);
        Object value = parser.value(0);
        parser.skipSpace();
        parser.require(parser.position == text.length());
        return value;
    }

    static String write(Object value) {
        if (value == null || value instanceof Boolean || value instanceof Number) {
            return String.valueOf(value);
        }
        if (value instanceof Map) {
            return ((Map<?, ?>) value).entrySet().stream()
                .map(entry -> quote(entry.getKey().toString()) + ":" + write(entry.getValue()))
                .collect(Collectors.joining(",", "{", "}"));
        }
        if (value instanceof Collection) {
            return ((Collection<?>) value).stream().map(Json::write)
                .collect(Collectors.joining(",", "[", "]"));
        }
        if (value instanceof CharSequence) {
            return quote(value.toString());
        }
        throw new IllegalArgumentException("JSON cannot hold a " + value.getClass().getName());
    }

    /** Anything but a map is empty: the HTTP API writes an empty table as an empty list. */
    @SuppressWarnings("unchecked")
    static Map<String, Object> object(Object value) {
        return value instanceof Map ? (Map<String, Object>) value : Map.of();
    }

    static List<Map<String, Object>> objects(Object value) {
        return ((List<?>) value).stream().map(Json::object).collect(Collectors.toList());
    }

    private static String quote(String plain) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char next : plain.toCharArray()) {
            if (next < ' ' || next == '"' || next == '\\') {
                quoted.append(String.format("\\u%04x", (int) next));
            } else {
                quoted.append(next);
            }
        }
        return quoted.append('"').toString();
    }

    private Object value(int depth) {
        require(depth < MAX_DEPTH);
        if (accept('"')) {
            return restOfString();
        }
        if (accept('[')) {
            List<Object> items = new ArrayList<>();
            while (!accept(']')) {
                require(items.isEmpty() || accept(','));
                items.add(value(depth + 1));
            }
            return items;
        }
        if (accept('{')) {
            Map<String, Object> members = new LinkedHashMap<>();
            while (!accept('}')) {
                require((members.isEmpty() || accept(',')) && accept('"'));
                String key = restOfString();
                require(accept(':'));
                members.put(key, value(depth + 1));
            }
            return members;
        }
        return literal();
    }

    private Object literal() {
        String word = consume(LITERAL);
        if (Character.isLetter(word.charAt(0))) {
            return word.equals("null") ? null : Boolean.valueOf(word);
        }
        try {
            return Long.valueOf(word);
        } catch (NumberFormatException notALong) {
            return Double.valueOf(word);
        }
    }

    private String restOfString() {
        StringBuilder plain = new StringBuilder();
        for (char next = read(); next != '"'; next = read()) {
            plain.append(next == '\\' ? unescape(read()) : next);
        }
        return plain.toString();
    }

    private char unescape(char letter) {
        if (letter == 'u') {
            return (char) Integer.parseInt(consume(CODE_UNIT), 16);
        }
        int index = "\"\\/bfnrt".indexOf(letter);
        require(index >= 0);
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    private String consume(Pattern pattern) {
        Matcher found = pattern.matcher(text).region(position, text.length());
        require(found.lookingAt());
        position = found.end();
        return found.group();
    }

    private char read() {
        require(position < text.length());
        return text.charAt(position++);
    }

    private boolean accept(char wanted) {
        skipSpace();
        boolean found = position < text.length() && text.charAt(position) == wanted;
        position += found ? 1 : 0;
        return found;
    }

    private void skipSpace() {
        while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
            position++;
        }
    }

    private void require(boolean holds) {
        if (!holds) {
            throw new IllegalArgumentException("malformed JSON at character " + position);
        }
    }
}

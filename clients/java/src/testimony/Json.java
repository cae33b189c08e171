package testimony;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.Future;

/** A value as JSON text. It is a snapshot, so the value may change afterwards. */
record Json(String text) {
    /** Testimony reads no deeper values. */
    static final int MAX_DEPTH = 128;

    private static final Comparator<String> NUMBERS_FIRST =
            Comparator.comparing(Json::numberOrNull, Comparator.nullsLast(BigDecimal::compareTo))
                    .thenComparing(Comparator.naturalOrder());

    /** Encodes a value, or throws an {@link IllegalArgumentException}. */
    static Json of(Object value) {
        return new Json(encode(value, 0));
    }

    boolean isNull() {
        return text.equals("null");
    }

    byte[] line() {
        return (text + "\n").getBytes(UTF_8);
    }

    private static String encode(Object value, int depth) {
        if (depth > MAX_DEPTH) {
            throw new IllegalArgumentException(
                    "a value contains itself, or has more than " + MAX_DEPTH + " levels");
        }
        if (value == null || value instanceof Boolean) {
            return String.valueOf(value);
        } else if (value instanceof Json json) {
            return json.text;
        } else if (value instanceof Number number) {
            return number(number);
        } else if (value instanceof CharSequence || value instanceof Character) {
            return quote(Bytes.escape(value.toString()));
        } else if (value instanceof byte[] bytes) {
            return quote(Bytes.escape(ByteBuffer.wrap(bytes)));
        } else if (value instanceof ByteBuffer bytes) {
            return quote(Bytes.escape(bytes));
        } else if (value instanceof Optional<?> optional) {
            return encode(optional.orElse(null), depth);
        } else if (value instanceof Map<?, ?> map) {
            return map(map, depth);
        } else if (value instanceof Collection<?> collection) {
            return list(collection, depth);
        } else if (value.getClass().isArray()) {
            return list(elementsOf(value), depth);
        } else if (value instanceof Future<?>) {
            throw new IllegalArgumentException("a future cannot be recorded: wait for its result");
        }
        throw new IllegalArgumentException("a " + value.getClass().getName()
                + " cannot be recorded: pass numbers, strings or bytes, or lists or maps of them");
    }

    private static String number(Number number) {
        String digits = number.toString();
        if (!JsonParser.NUMBER.matcher(digits).matches()) {
            throw new IllegalArgumentException(digits + " is not a JSON number: pass a string");
        }
        return digits;
    }

    private static BigDecimal numberOrNull(String json) {
        return JsonParser.NUMBER.matcher(json).matches() ? new BigDecimal(json) : null;
    }

    private static String quote(String string) {
        var text = new StringBuilder("\"");
        for (char letter : string.toCharArray()) {
            if (letter == '"' || letter == '\\') {
                text.append('\\').append(letter);
            } else if (letter < ' ') {
                text.append("\\u").append(HexFormat.of().toHexDigits(letter));
            } else {
                text.append(letter);
            }
        }
        return text.append('"').toString();
    }

    private static List<Object> elementsOf(Object array) {
        var elements = new ArrayList<Object>();
        for (int index = 0; index < Array.getLength(array); index++) {
            elements.add(Array.get(array, index));
        }
        return elements;
    }

    private static String list(Collection<?> collection, int depth) {
        var elements = new ArrayList<String>();
        collection.forEach(element -> elements.add(encode(element, depth + 1)));
        if (collection instanceof Set<?>) {
            // Equal sets may iterate in different orders.
            elements.sort(NUMBERS_FIRST);
        }
        return "[" + String.join(",", elements) + "]";
    }

    private static String map(Map<?, ?> map, int depth) {
        var members = new TreeMap<String, String>();
        map.forEach((key, value) -> {
            String name = key instanceof Number id ? quote(number(id)) : encode(key, depth + 1);
            if (!name.startsWith("\"")) {
                throw new IllegalArgumentException(
                        "a map has the key " + name + ": use strings, bytes or numbers");
            }
            if (members.put(name, encode(value, depth + 1)) != null) {
                throw new IllegalArgumentException("two keys of a map are both spelt " + name);
            }
        });
        var text = new StringJoiner(",", "{", "}");
        members.forEach((name, value) -> text.add(name + ":" + value));
        return text.toString();
    }
}

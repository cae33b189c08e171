package testimony;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses one line of JSON, and never rounds a number. */
final class JsonParser {
    static final Pattern NUMBER =
            Pattern.compile("-?(?:0|[1-9]\\d*)(?<decimal>(?:\\.\\d+)?(?:[eE][+-]?\\d+)?)");

    private final String text;
    private int position;

    private JsonParser(String text) {
        this.text = text;
    }

    /** Returns the value, or throws an {@link IllegalArgumentException} that names the column. */
    static Object parse(String text) {
        var parser = new JsonParser(text);
        Object value = parser.value(0);
        parser.skipSpace();
        if (parser.position < text.length()) {
            throw parser.expected("the end of the line");
        }
        return value;
    }

    private Object value(int depth) {
        if (depth > Json.MAX_DEPTH) {
            throw expected("at most " + Json.MAX_DEPTH + " levels");
        }
        if (accept("{")) {
            return map(depth);
        } else if (accept("[")) {
            return list(depth);
        } else if (accept("\"")) {
            return string();
        } else if (accept("true")) {
            return true;
        } else if (accept("false")) {
            return false;
        } else if (accept("null")) {
            return null;
        }
        return number();
    }

    private Map<String, Object> map(int depth) {
        var members = new LinkedHashMap<String, Object>();
        if (accept("}")) {
            return members;
        }
        do {
            require("\"");
            String name = string();
            if (members.containsKey(name)) {
                throw expected("only one `" + name + "`");
            }
            require(":");
            members.put(name, value(depth + 1));
        } while (accept(","));
        require("}");
        return members;
    }

    private List<Object> list(int depth) {
        var elements = new ArrayList<Object>();
        if (accept("]")) {
            return elements;
        }
        do {
            elements.add(value(depth + 1));
        } while (accept(","));
        require("]");
        return elements;
    }

    private String string() {
        var string = new StringBuilder();
        for (char letter = nextInString(); letter != '"'; letter = nextInString()) {
            string.append(letter == '\\' ? escaped() : letter);
        }
        return string.toString();
    }

    private char escaped() {
        char letter = nextInString();
        return switch (letter) {
            case '"', '\\', '/' -> letter;
            case 'b' -> '\b';
            case 'f' -> '\f';
            case 'n' -> '\n';
            case 'r' -> '\r';
            case 't' -> '\t';
            case 'u' -> codeUnit();
            default -> throw expected("a valid escape");
        };
    }

    private char codeUnit() {
        int start = position;
        while (position < start + 4) {
            if (!HexFormat.isHexDigit(nextInString())) {
                throw expected("four hex digits");
            }
        }
        return (char) HexFormat.fromHexDigits(text, start, position);
    }

    private char nextInString() {
        if (position == text.length() || text.charAt(position) < ' ') {
            throw expected("the rest of a string");
        }
        return text.charAt(position++);
    }

    private Number number() {
        Matcher number = NUMBER.matcher(text).region(position, text.length());
        if (!number.lookingAt()) {
            throw expected("a value");
        }
        position = number.end();
        if (number.group("decimal").isEmpty()) {
            var whole = new BigInteger(number.group());
            return whole.bitLength() < Long.SIZE ? Long.valueOf(whole.longValue()) : whole;
        }
        try {
            return new BigDecimal(number.group());
        } catch (NumberFormatException overflow) {
            throw expected("a smaller exponent");
        }
    }

    private boolean accept(String token) {
        skipSpace();
        if (!text.startsWith(token, position)) {
            return false;
        }
        position += token.length();
        return true;
    }

    private void require(String token) {
        if (!accept(token)) {
            throw expected("`" + token + "`");
        }
    }

    private void skipSpace() {
        while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
            position++;
        }
    }

    private IllegalArgumentException expected(String what) {
        return new IllegalArgumentException("expected " + what + " at column " + (position + 1));
    }
}

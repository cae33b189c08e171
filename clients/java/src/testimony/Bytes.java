package testimony;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CharsetDecoder;
import java.util.HexFormat;

/** Spells bytes and strings as valid Unicode, without making different values equal. */
final class Bytes {
    // JSON holds only text, so a byte that is not part of any is written as this mark and two hex
    // digits. Unicode reserves U+FDD0 for a program's internal use. Where it occurs all the same,
    // its own bytes are escaped.
    private static final char MARK = 0xfdd0;

    private Bytes() {}

    /** Leaves valid UTF-8 as it is, and does not move the buffer's position. */
    static String escape(ByteBuffer bytes) {
        ByteBuffer rest = bytes.duplicate();
        CharBuffer valid = CharBuffer.allocate(rest.remaining());
        CharsetDecoder decoder = UTF_8.newDecoder();
        var text = new StringBuilder();
        while (rest.hasRemaining()) {
            boolean malformed = decoder.decode(rest, valid.clear(), true).isError();
            text.append(escape(valid.flip()));
            if (malformed) {
                appendByte(text, rest.get());
            }
        }
        return text.toString();
    }

    /** Escapes the mark, and unpaired surrogates, all of which Java would encode as "?". */
    static String escape(CharSequence string) {
        var text = new StringBuilder();
        for (int point : string.codePoints().toArray()) {
            if (point == MARK || Character.getType(point) == Character.SURROGATE) {
                // These are the three bytes that UTF-8 gives to a code point of this size.
                appendByte(text, 0xe0 | (point >> 12));
                appendByte(text, 0x80 | ((point >> 6) & 0x3f));
                appendByte(text, 0x80 | (point & 0x3f));
            } else {
                text.appendCodePoint(point);
            }
        }
        return text.toString();
    }

    /** Says whether escaped text may complete a character that another value has begun. */
    static boolean startsInsideACharacter(String escaped) {
        if (escaped.isEmpty() || escaped.charAt(0) != MARK) {
            return false;
        }
        boolean isContinuationByte = (HexFormat.fromHexDigits(escaped, 1, 3) & 0xc0) == 0x80;
        boolean isLowSurrogate = escaped.startsWith(MARK + "ed" + MARK + "b");
        return isContinuationByte || isLowSurrogate;
    }

    private static void appendByte(StringBuilder text, int value) {
        text.append(MARK).append(HexFormat.of().toHexDigits((byte) value));
    }
}

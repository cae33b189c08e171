package testimony;

import static java.nio.charset.StandardCharsets.UTF_8;
import static testimony.Tests.assertEquals;
import static testimony.Tests.assertThrows;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import testimony.Tests.Test;

final class JsonTest {
    @Test
    static void randomValuesSurviveARoundTrip() {
        var random = new Random(1);
        for (int round = 0; round < 2000; round++) {
            Object value = randomValue(random, 4);
            assertEquals(value, JsonParser.parse(new String(Json.of(value).line(), UTF_8)));
        }
    }

    @Test
    static void everyTruncatedLineIsRefused() {
        var random = new Random(2);
        for (int round = 0; round < 100; round++) {
            String line = Json.of(new Object[] {randomValue(random, 3)}).text();
            for (int end = 0; end < line.length(); end++) {
                assertMalformed(line.substring(0, end));
            }
        }
    }

    @Test
    static void malformedJsonIsRefusedWithItsColumn() {
        List.of("01", "+1", "1.", ".5", "1e", "NaN", "1e99999999999", "1 2", "nulll", "[1,]",
                        "{a:1}", "{\"a\" 1}", "{\"a\":null,\"a\":2}", "\"\t\"", "\"\\x\"",
                        "\"\\u+123\"", "٣", "[".repeat(100_000))
                .forEach(JsonTest::assertMalformed);
        assertThrows(IllegalArgumentException.class, "column 4", () -> JsonParser.parse("[1,x]"));
    }

    @Test
    static void readsTheEscapesAndSpacesThatItNeverWrites() {
        Object parsed = JsonParser.parse(" [\t\"\\b\\f\\n\\r\\t\\/\\uD83D\\ude00\" , { } ]\r");
        assertEquals(List.of("\b\f\n\r\t/😀", Map.of()), parsed);
    }

    @Test
    static void largeIntegersKeepEveryDigit() {
        String text = "[9007199254740993,-9223372036854775808,9223372036854775808]";
        List<Number> numbers = List.of((1L << 53) + 1, Long.MIN_VALUE, BigInteger.TWO.pow(63));
        assertEquals(numbers, JsonParser.parse(text));
        assertEquals(text, Json.of(numbers).text());
    }

    @Test
    static void bytesAreSpeltAsTheProtocolSays() {
        assertEquals(Json.of("é😀"), Json.of("é😀".getBytes(UTF_8)));
        assertEquals("\"a\ufdd0ffb\"", Json.of(new byte[] {'a', -1, 'b'}).text());
        assertEquals("\"\ufdd0ef\ufdd0b7\ufdd090\"", Json.of("\ufdd0").text());
        assertEquals("\"\ufdd0ed\ufdd0a0\ufdd080\"", Json.of("\ud800").text());
        ByteBuffer buffer = ByteBuffer.wrap("abc".getBytes(UTF_8)).position(1);
        assertEquals(Json.of("bc"), Json.of(buffer));
        assertEquals(1, buffer.position());
    }

    @Test
    static void differentBytesNeverGetTheSameSpelling() {
        byte[] alphabet = HexFormat.of().parseHex("66ffefb790f0");
        var random = new Random(3);
        var sources = new HashMap<Json, String>();
        for (int round = 0; round < 30_000; round++) {
            var bytes = new byte[random.nextInt(6)];
            for (int index = 0; index < bytes.length; index++) {
                bytes[index] = alphabet[random.nextInt(alphabet.length)];
            }
            String hex = HexFormat.of().formatHex(bytes);
            assertEquals(hex, sources.computeIfAbsent(Json.of(bytes), spelling -> hex));
        }
    }

    @Test
    static void containersBecomeListsAndMaps() {
        Object value = List.of(Set.of(10, "a", 9), new int[] {2}, Map.of(1, Optional.empty()));
        assertEquals("[[9,10,\"a\"],[2],{\"1\":null}]", Json.of(value).text());
    }

    @Test
    static void valuesWithoutAnExactSpellingAreRefused() {
        var cycle = new ArrayList<Object>();
        cycle.add(cycle);
        Map<String, Object> values = Map.of(
                "contains itself", cycle,
                "java.lang.Object", new Object(),
                "NaN", Double.NaN,
                "two keys", Map.of(1, 1, "1", 2),
                "the key []", Map.of(List.of(), 1));
        values.forEach((reason, value) ->
                assertThrows(IllegalArgumentException.class, reason, () -> Json.of(value)));
    }

    private static void assertMalformed(String text) {
        assertThrows(IllegalArgumentException.class, "at column", () -> JsonParser.parse(text));
    }

    private static Object randomValue(Random random, int depth) {
        return switch (random.nextInt(depth == 0 ? 6 : 10)) {
            case 0 -> null;
            case 1 -> random.nextBoolean();
            case 2 -> random.nextLong() >> random.nextInt(64);
            case 3 -> new BigInteger(100, random).setBit(64);
            case 4 -> BigDecimal.valueOf(random.nextLong(), random.nextInt(1, 40));
            case 5 -> randomText(random);
            case 6, 7 -> Stream.generate(() -> randomValue(random, depth - 1))
                    .limit(random.nextInt(4))
                    .toList();
            default -> {
                var map = new HashMap<String, Object>();
                for (int left = random.nextInt(4); left > 0; left--) {
                    map.put(randomText(random), randomValue(random, depth - 1));
                }
                yield map;
            }
        };
    }

    private static String randomText(Random random) {
        var text = new StringBuilder();
        for (int left = random.nextInt(8); left > 0; left--) {
            text.appendCodePoint(switch (random.nextInt(4)) {
                case 0 -> random.nextInt(Character.MIN_SURROGATE);
                case 1 -> random.nextInt(0x10000, Character.MAX_CODE_POINT);
                default -> random.nextInt(128);
            });
        }
        return text.toString();
    }
}

/**
 * Writes {@linkplain testimony.Client client programs} for Testimony, {@linkplain
 * testimony.Recorder records histories} in your tests, and {@linkplain testimony.Checker checks}
 * them.
 *
 * <p>A key, an argument or an answer is null, a boolean, a finite number, a string, a {@code
 * byte[]} or a {@code ByteBuffer}; or an {@code Optional}, array, collection or map of these. Bytes
 * are recorded as text, and sets as sorted lists. Any other type is refused, because its {@code
 * toString} could make equal values differ, or different values equal.
 */
package testimony;

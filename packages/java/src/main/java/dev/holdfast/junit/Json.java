package dev.holdfast.junit;

import com.grack.nanojson.JsonParser;
import com.grack.nanojson.JsonParserException;
import com.grack.nanojson.JsonWriter;
import com.grack.nanojson.JsonWriterException;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;

/** JSON objects as maps. The JSON library appears nowhere else. */
final class Json {
  private Json() {}

  static Map<String, Object> parse(String text) {
    try {
      return JsonParser.object().from(text);
    } catch (JsonParserException error) {
      throw new HoldfastException(
          ErrorCode.INTERNAL, "The engine sent something that is not JSON: " + text, error);
    }
  }

  static String format(Map<String, ?> object) {
    try {
      return JsonWriter.string(object);
    } catch (JsonWriterException error) {
      throw new HoldfastException(
          ErrorCode.INVALID_ARGUMENT,
          "Cannot send " + object + ": pass only strings, numbers, booleans, lists and maps.",
          error);
    }
  }

  /** Returns a property that must be present, so that a renamed one cannot pass for null. */
  @SuppressWarnings("unchecked")
  static <T> T get(Map<String, Object> object, String property) {
    if (object.containsKey(property)) return (T) object.get(property);
    throw new HoldfastException(
        ErrorCode.INTERNAL, "The engine's response has no property \"" + property + "\".");
  }

  /** Returns a copy of an object with one property added or replaced. */
  static Map<String, Object> with(Map<String, Object> object, String property, Object value) {
    Map<String, Object> copy = new LinkedHashMap<>(object);
    copy.put(property, Objects.requireNonNull(value, property));
    return copy;
  }

  /** Returns the engine's name of a constant: {@code exactly-once} for {@code EXACTLY_ONCE}. */
  static String nameOf(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}

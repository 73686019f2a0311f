package dev.holdfast.junit;

import java.util.Arrays;
import java.util.Map;

/** An operation on a cluster has failed. Lost data is an {@link AssertionError} instead. */
public final class HoldfastException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The kind of error. */
  private final ErrorCode code;

  HoldfastException(ErrorCode code, String message) {
    this(code, message, null);
  }

  HoldfastException(ErrorCode code, String message, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /** {@return the kind of error} */
  public ErrorCode getCode() {
    return code;
  }

  /** Converts an error of the engine. A code that only its command line has becomes INTERNAL. */
  static HoldfastException of(Map<String, Object> error) {
    String name = Json.get(error, "code");
    ErrorCode code =
        Arrays.stream(ErrorCode.values())
            .filter(each -> each.name().equals(name))
            .findAny()
            .orElse(ErrorCode.INTERNAL);
    return new HoldfastException(code, Json.get(error, "message"));
  }

  /** Converts an interruption, such as that of JUnit's {@code @Timeout}, and restores its flag. */
  static HoldfastException interrupted(String activity, InterruptedException cause) {
    Thread.currentThread().interrupt();
    return new HoldfastException(ErrorCode.INTERNAL, "Interrupted while " + activity + ".", cause);
  }
}

package dev.holdfast.junit;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The result of an audit.
 *
 * @param verdict the outcome
 * @param summary the text of {@code holdfast audit}: each finding with its cause, fix and trace
 */
public record Audit(Verdict verdict, String summary) {
  private static final Pattern ASSUMED = Pattern.compile("Assumed for .*?: try ");
  private static final Pattern ALLOWED =
      Pattern.compile("Allowed, and not tested: .*?\\.(?!\\S)");
  private static final Set<String> PRINTED = ConcurrentHashMap.newKeySet();

  /**
   * Asserts that the verdict is {@link Verdict#PASSED}. A pass prints which defaults of Holdfast it
   * has assumed, and which risks were allowed. Each line is printed once.
   *
   * @throws AssertionError with the summary, if the audit has failed or is inconclusive
   */
  public void assertPassed() {
    if (verdict != Verdict.PASSED) throw new AssertionError(summary);
    Stream.concat(find(ALLOWED, "").stream(), find(ASSUMED, "withProfile(Profile.KAFKA).").stream())
        .filter(PRINTED::add)
        .forEach(line -> System.err.println("holdfast: " + line));
  }

  private List<String> find(Pattern sentence, String ending) {
    String unwrapped = summary.replaceAll("\\s+", " ");
    return sentence.matcher(unwrapped).results().map(match -> match.group() + ending).toList();
  }
}

package dev.holdfast.junit;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The result of an audit.
 *
 * @param verdict the outcome
 * @param summary the text of {@code holdfast audit}: each finding with its cause, fix and trace
 */
public record Audit(Verdict verdict, String summary) {
  private static final Pattern ASSUMED = Pattern.compile("Assumed for .*?: try ");
  private static final Set<String> PRINTED = ConcurrentHashMap.newKeySet();

  /**
   * Asserts that the verdict is {@link Verdict#PASSED}. A pass prints which defaults of Holdfast it
   * has assumed, unless an earlier one has printed the same.
   *
   * @throws AssertionError with the summary, if the audit has failed or is inconclusive
   */
  public void assertPassed() {
    if (verdict != Verdict.PASSED) throw new AssertionError(summary);
    Matcher assumed = ASSUMED.matcher(summary.replaceAll("\\s+", " "));
    while (assumed.find()) {
      String line = "holdfast: " + assumed.group() + "withProfile(Profile.KAFKA).";
      if (PRINTED.add(line)) System.err.println(line);
    }
  }
}

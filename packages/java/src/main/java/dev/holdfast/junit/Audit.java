package dev.holdfast.junit;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/**
 * The result of an audit.
 *
 * @param verdict the outcome
 * @param summary the text of {@code holdfast audit}: each finding with its cause, fix and trace
 */
public record Audit(Verdict verdict, String summary) {
  private static final Pattern ASSUMED = Pattern.compile("Assumed for .*?: try ");
  private static final Pattern WEAK_ACKS = Pattern.compile("With acks=[^.]* lost here");
  private static final Set<String> PRINTED = ConcurrentHashMap.newKeySet();

  /**
   * Asserts that the verdict is {@link Verdict#PASSED}. A pass prints which defaults of Holdfast it
   * has assumed, and warns of acks=0 or 1. Each line is printed once.
   *
   * @throws AssertionError with the summary, if the audit has failed or is inconclusive
   */
  public void assertPassed() {
    if (verdict != Verdict.PASSED) throw new AssertionError(summary);
    List<String> lines = find(ASSUMED, "withProfile(Profile.KAFKA).");
    if (lines.isEmpty()) lines = find(WEAK_ACKS, ".");
    for (String line : lines) {
      if (PRINTED.add(line)) System.err.println("holdfast: " + line);
    }
  }

  private List<String> find(Pattern sentence, String ending) {
    String unwrapped = summary.replaceAll("\\s+", " ");
    return sentence.matcher(unwrapped).results().map(match -> match.group() + ending).toList();
  }
}

package dev.holdfast.junit;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The result of an audit.
 *
 * @param verdict the outcome
 * @param summary the text of {@code holdfast audit}: each finding with its cause, fix and trace
 * @param caveats a line for the risks that were allowed, and one for each assumed default
 */
public record Audit(Verdict verdict, String summary, List<String> caveats) {
  private static final Set<String> PRINTED = ConcurrentHashMap.newKeySet();

  /**
   * Asserts that the verdict is {@link Verdict#PASSED}. A pass prints which defaults of Holdfast it
   * has assumed, and which risks were allowed. Each line is printed once.
   *
   * @throws AssertionError with the summary, if the audit has failed or is inconclusive
   */
  public void assertPassed() {
    if (verdict != Verdict.PASSED) throw new AssertionError(summary);
    caveats.stream().filter(PRINTED::add).forEach(line -> System.err.println("holdfast: " + line));
  }
}

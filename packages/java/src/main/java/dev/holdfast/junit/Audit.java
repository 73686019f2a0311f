package dev.holdfast.junit;

/**
 * The result of an audit.
 *
 * @param verdict the outcome
 * @param summary the text of {@code holdfast audit}: each finding with its cause, fix and trace
 */
public record Audit(Verdict verdict, String summary) {
  /**
   * Asserts that the verdict is {@link Verdict#PASSED}.
   *
   * @throws AssertionError with the summary, if the audit has failed or is inconclusive
   */
  public void assertPassed() {
    if (verdict != Verdict.PASSED) throw new AssertionError(summary);
  }
}

package dev.holdfast.junit;

/** The outcome of an audit. */
public enum Verdict {
  /** Every check could be made, and held. */
  PASSED,
  /** There is evidence of harm. */
  FAILED,
  /** Neither is shown. The summary gives the reason. */
  INCONCLUSIVE
}

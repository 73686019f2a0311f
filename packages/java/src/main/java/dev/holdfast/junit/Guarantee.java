package dev.holdfast.junit;

/** A delivery guarantee, which decides whether duplicates and reordering fail an audit. */
public enum Guarantee {
  /** No record is lost. This is always checked. */
  AT_LEAST_ONCE,
  /** No record is duplicated. */
  EXACTLY_ONCE,
  /** No record overtakes another in its partition. */
  ORDERED,
  /** No record is duplicated, even if its input was sent twice. */
  IDEMPOTENT,
  /** The application does not stop at an invalid record. */
  SKIPS_INVALID
}

package dev.holdfast.junit;

/** The error codes of the control API. */
public enum ErrorCode {
  /** The input is malformed. */
  INVALID_ARGUMENT,
  /** The control API has rejected the request's token. */
  FORBIDDEN,
  /** The operation, node, topic, partition, group or fault is unknown. */
  NOT_FOUND,
  /** The operation does not apply now, such as pausing a killed node. */
  INVALID_STATE,
  /** A broker has rejected its configuration. */
  INVALID_CONFIG,
  /** The engine or a node could not start. */
  START_FAILED,
  /** Holdfast has a bug, or the calling thread was interrupted. */
  INTERNAL,
  /** The cluster is not running. */
  CLOSED,
  /** A wait has run out of time. The message says what is still wrong. */
  TIMEOUT
}

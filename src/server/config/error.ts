/**
 * An invalid broker configuration. Each line of the message gives a key, its value, where it was set
 * and what is allowed. The process exits with code 78.
 */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
}

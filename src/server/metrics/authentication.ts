import type { AuthenticationStats, SaslListener } from "../security/sasl/session.ts";
import type { MetricsText } from "./text.ts";

/** The authentication counters of Kafka's socket-server-metrics, as [name, help text, value]. */
const COUNTERS: readonly (readonly [string, string, (stats: AuthenticationStats) => number])[] = [
  [
    "successful_authentication_total",
    "Number of connections that have authenticated with SASL.",
    ({ authentication }) => authentication.successful,
  ],
  [
    "failed_authentication_total",
    "Number of connections whose SASL authentication has failed or timed out.",
    ({ authentication }) => authentication.failed,
  ],
  [
    "successful_reauthentication_total",
    "Number of successful SASL re-authentications.",
    ({ reauthentication }) => reauthentication.successful,
  ],
  [
    "failed_reauthentication_total",
    "Number of failed SASL re-authentications.",
    ({ reauthentication }) => reauthentication.failed,
  ],
  [
    "expired_connections_killed_count",
    "Number of connections closed for sending a request after their SASL session had expired.",
    ({ expired }) => expired,
  ],
];

/** Writes the authentication metrics of each SASL listener. */
export function authenticationMetrics(
  text: MetricsText,
  listeners: ReadonlyMap<string, SaslListener>,
): void {
  for (const [suffix, help, valueOf] of COUNTERS) {
    const name = `kafka_server_socket_server_metrics_${suffix}`;
    // Prometheus reserves the counter type for names that end in _total.
    text.family(name, suffix.endsWith("_total") ? "counter" : "gauge", help);
    for (const [listener, { stats }] of listeners) text.sample(name, valueOf(stats), { listener });
  }
}

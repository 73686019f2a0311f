// The words for the doubts of the liveness check.
import { isLockedOut } from "../checks/liveness/diagnosis.ts";
import type { Breakdown, Idleness, LivenessDoubt } from "../checks/liveness/types.ts";
import type { Doubt } from "./types.ts";
import { formatSeconds, type WordsByCode } from "./text.ts";

const RAISE_START_TIMEOUT = "If it needs longer to start, raise --start-timeout.";
const USE_LASTING_CREDENTIALS =
  "Use credentials that last for the whole run, also across a restart: setup is not repeated.";

export const LIVENESS_WORDS: WordsByCode<LivenessDoubt, Doubt> = {
  "run-broke": ({ breakdown }) => ({
    reason: describeBreakdown(breakdown),
    remedy:
      breakdown.cause === "setup-failed" && breakdown.timeoutMs !== undefined
        ? `The step had ${formatSeconds(breakdown.timeoutMs)}. Correct it, or raise --start-timeout if the application needs longer to start.`
        : "Remove that cause, and run it again.",
  }),
  "not-ready": ({ problem }) => ({
    reason: problem,
    remedy: "Correct its readiness check, or raise --start-timeout.",
  }),
  "not-started": ({ idleness }) => ({
    reason: describeIdleness(idleness),
    remedy: RAISE_START_TIMEOUT,
  }),
  "not-restarted": ({ code, process, waitedMs, inputError }) => ({
    reason: `${nameOf(process)} had not connected to a broker ${formatSeconds(waitedMs)} after its restart.`,
    remedy: isLockedOut({ code, process, waitedMs, inputError })
      ? `It rejects its input (${inputError}). ${USE_LASTING_CREDENTIALS}`
      : `See its output. ${RAISE_START_TIMEOUT}`,
  }),
  "silent-writer": ({ process, waitedMs }) => ({
    reason: `${nameOf(process)} stopped writing at a fault, and wrote nothing ${waited(waitedMs)}. It is not known whether it had more to write.`,
    remedy: "Describe its input with --feed, or raise --recovery-timeout if it writes less often.",
  }),
  "input-rejected": ({ code, waitedMs, error }) => ({
    reason: `The application accepted no input ${waited(waitedMs)}${error === null ? "" : `: ${error}`}.`,
    remedy: isLockedOut({ code, waitedMs, error })
      ? USE_LASTING_CREDENTIALS
      : "See its output. If it takes longer to recover, raise --recovery-timeout.",
  }),
  "no-progress": ({ waitedMs, hasSink }) => ({
    reason: `The application made no visible progress ${waited(waitedMs)}.`,
    remedy: `${hasSink ? "If it takes longer to recover," : "Describe it with --feed and --expect, or"} raise --recovery-timeout.`,
  }),
  "no-failover-write": ({ partition, downNode }) => ({
    reason: `No write to ${partition} reached its new leader while node ${downNode} was down. It is not known whether the application had more to write.`,
    remedy: "Describe it with --feed and --expect.",
  }),
  "recovery-unobserved": ({ sinkError }) => ({ reason: sinkError, remedy: "Check --expect." }),
  "output-held-back": () => ({
    reason: "After a fault, some input did not arrive until the application was stopped.",
    remedy: "If its output can pause for that long, raise --recovery-timeout.",
  }),
  "command-cut-off": ({ timeoutMs }) => ({
    reason: `The command was cut off: it had not ended ${formatSeconds(timeoutMs)} after the last fault.`,
    remedy: "Pass --service if it runs until it is stopped, or raise --timeout to let it finish.",
  }),
  "cluster-unhealthy": ({ problems }) => ({
    reason: `The application did not recover, but the cluster was not healthy either. ${problems.join(" ")}`,
    remedy: "Run it again. If that recurs, keep the nodes' logs with --data-dir.",
  }),
  // A client that lacks an API of the brokers may wait in silence, as librdkafka's share consumer does.
  "unused-group": ({ group }) => ({
    reason: `A client looked up group ${JSON.stringify(group)} but never used it. It may need an API that Holdfast lacks, such as share groups (KIP-932).`,
    remedy: "Consume with a consumer group instead, or make sure that the consumer subscribes.",
  }),
};

function describeBreakdown(breakdown: Breakdown): string {
  switch (breakdown.cause) {
    case "engine-failed":
      return `The faults could not be completed. ${breakdown.error}`;
    case "setup-failed":
      return `Setup step ${breakdown.step} (${breakdown.action}) failed: ${breakdown.error}.`;
    case "interrupted":
      return `The run was interrupted${breakdown.signal === null ? "" : ` by ${breakdown.signal}`}.`;
    case "application-failed":
      return `The command ${breakdown.status}.`;
    case "application-idle":
      return describeIdleness(breakdown.idleness);
  }
}

function describeIdleness({ reached, securityProtocol, containerAddress }: Idleness): string {
  if (reached === "write")
    return "The command sent records, but the brokers acknowledged none of them.";
  const unconnected =
    containerAddress === null
      ? "The command never connected to the brokers in KAFKA_BOOTSTRAP_SERVERS."
      : `No container connected to ${containerAddress}. Check the application's bootstrap servers, and that no firewall keeps containers from reaching this machine.`;
  const problem =
    reached === "nothing"
      ? unconnected
      : "The command connected, but neither produced nor consumed a record.";
  if (securityProtocol === "PLAINTEXT") return problem;
  return `${problem} The brokers require ${securityProtocol}: use the KAFKA_* variables or HOLDFAST_CLIENT_PROPERTIES.`;
}

function nameOf(process: string): string {
  return process === "application" ? "The application" : `Process ${process}`;
}

function waited(durationMs: number): string {
  return `for ${formatSeconds(durationMs)} on a healthy cluster`;
}

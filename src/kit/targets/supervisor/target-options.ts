// The options that choose a target. The library loads this file in the user's process too.
import { ClusterError } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import { clusterSpec } from "../../control/api/schemas.ts";
import type { ClusterSpec } from "../../control/api/types.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";

/** Returns the target that the options name. */
export function targetOf({ target = "holdfast", kafkaVersion }: ClusterSpec): TargetInfo {
  if (target === "holdfast") return { kind: target, name: "Holdfast" };
  return { kind: target, name: `Apache Kafka ${kafkaVersion ?? ""}`.trim() };
}

/** Validates the options of a new cluster. Throws ClusterError with the code INVALID_ARGUMENT. */
export function parseSpec(value: unknown): ClusterSpec {
  const spec = parse("startCluster", clusterSpec, value);
  const problem = targetProblemOf(spec);
  if (problem === null) return spec;
  throw new ClusterError("INVALID_ARGUMENT", problem);
}

/** Returns why the options do not fit their target, or null if they do. */
function targetProblemOf(spec: ClusterSpec): string | null {
  const { target = "holdfast", kafkaHome, kafkaVersion } = spec;
  if (target !== "kafka" && (kafkaHome ?? kafkaVersion) !== undefined)
    return "kafkaHome and kafkaVersion apply only to the target kafka. Remove them, or set that target.";
  return target === "kafka" ? kafkaProblemOf(spec) : null;
}

function kafkaProblemOf(spec: ClusterSpec): string | null {
  if (spec.kafkaHome !== undefined && spec.kafkaVersion !== undefined)
    return "kafkaHome and kafkaVersion exclude each other. Give only one of them.";
  if (spec.profile === "durable")
    return 'Apache Kafka has no profile "durable". Remove the profile, or use the target holdfast.';
  if (spec.security !== undefined) {
    return (
      "The target kafka starts Apache Kafka without TLS, SASL and ACLs. Remove the security options, " +
      "or use the target holdfast."
    );
  }
  return null;
}

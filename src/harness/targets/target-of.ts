import type { ClusterSpec } from "../control/api/types.ts";
import type { TargetInfo } from "../faults/target.ts";
import { externalTargetOf } from "./external/options.ts";

/** Returns the target that the options name. Throws INVALID_ARGUMENT if it is neither a name nor an address. */
export function targetOf({ target = "holdfast", kafkaVersion }: ClusterSpec): TargetInfo {
  if (target === "holdfast") return { kind: target, name: "Holdfast" };
  if (target === "kafka")
    return { kind: target, name: `Apache Kafka ${kafkaVersion ?? ""}`.trim() };
  return externalTargetOf(target);
}

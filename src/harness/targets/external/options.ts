// The options of the target HOST:PORT. The library loads this file in the user's process too.
import { type Address, addressText, parseAddress } from "../../../base/address.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { TargetInfo } from "../../faults/target.ts";
import type { ClusterSpec } from "../../control/api/types.ts";

/** The options that shape a cluster which Holdfast starts, and why each cannot apply to a running one. */
const REJECTED_OPTIONS = {
  nodes: "the cluster has its own brokers",
  topics: "Holdfast creates no topic there, so the topics must exist",
  config: "Holdfast changes no config there",
  profile: "the cluster has its own configs",
  security: "its TLS and SASL configs come from commandConfig (--command-config)",
  kafkaHome: "Holdfast starts no broker",
  kafkaVersion: "Holdfast starts no broker",
} as const satisfies Partial<Record<keyof ClusterSpec, string>>;

/** Returns the addresses of an external target. Throws INVALID_ARGUMENT if one is malformed or an option cannot apply. */
export function bootstrapServersOf(spec: ClusterSpec): readonly Address[] {
  const { target = "" } = spec;
  const addresses = addressesOf(target);
  for (const [name, reason] of Object.entries(REJECTED_OPTIONS)) {
    if (Reflect.get(spec, name) === undefined) continue;
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `The option ${name} does not apply to the target ${target}: ${reason}. Remove the option.`,
    );
  }
  return addresses;
}

/** Names an external target. Throws INVALID_ARGUMENT if an address is malformed. */
export function externalTargetOf(target: string): TargetInfo {
  const addresses = addressesOf(target).map(addressText).join(",");
  return { kind: "external", name: `the cluster at ${addresses}` };
}

function addressesOf(target: string): Address[] {
  return target.split(",").map((text) => {
    const address = parseAddress(text);
    if (address !== null) return address;
    // The text is not quoted if it may be a URL with a password.
    const quoted = target.includes("@") ? "" : ` ${JSON.stringify(text)}`;
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `Invalid target${quoted}. Pass holdfast, kafka, or the HOST:PORT of a running cluster, such as staging:9093 or [::1]:9092. Separate several addresses with commas.`,
    );
  });
}

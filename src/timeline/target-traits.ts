import type { TargetInfo } from "./source.ts";

export const TARGET_KINDS = ["holdfast", "kafka"] as const satisfies TargetInfo["kind"][];

/** The properties of a target. The faults that it supports are in `TARGET_CAPABILITIES`. */
export interface TargetTraits {
  /**
   * A proxy records the requests, and only samples the metadata. Otherwise the brokers themselves record every
   * request and every change of a leader or a config.
   */
  readonly isProxied: boolean;
  /** The option `profile` applies. Without profiles, the brokers behave like Apache Kafka. */
  readonly hasProfiles: boolean;
  /** The default time limit for the start of a trial's cluster. */
  readonly startTimeoutMs: number;
}

const LIGHT = { startTimeoutMs: 120_000 };
/** Three JVMs can take minutes to start on a busy machine. */
const WITH_JVMS = { startTimeoutMs: 300_000 };

const TRAITS: Readonly<Record<TargetInfo["kind"], TargetTraits>> = {
  holdfast: { isProxied: false, hasProfiles: true, ...LIGHT },
  kafka: { isProxied: true, hasProfiles: false, ...WITH_JVMS },
};

export function traitsOf({ kind }: Pick<TargetInfo, "kind">): TargetTraits {
  return TRAITS[kind];
}

import type { TargetInfo } from "./source.ts";

/** The properties of a target. The faults that it supports are in `TARGET_CAPABILITIES`. */
export interface TargetTraits {
  /**
   * Other clients use the cluster, and someone else operates it. It outlives the run, so its logs hold foreign
   * records and its credentials are real. Holdfast changes nothing in it.
   */
  readonly isShared: boolean;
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
  holdfast: { isShared: false, isProxied: false, hasProfiles: true, ...LIGHT },
  kafka: { isShared: false, isProxied: true, hasProfiles: false, ...WITH_JVMS },
  external: { isShared: true, isProxied: true, hasProfiles: false, ...LIGHT },
};

export function traitsOf({ kind }: Pick<TargetInfo, "kind">): TargetTraits {
  return TRAITS[kind];
}

// The flags of `holdfast run`, which are also the keys of holdfast.yaml, and the options that they stand for.
import type { RunOptions } from "../../harness/engine/options.ts";
import { type SecurityFlags, securityOf } from "../common/security.ts";

/** The options whose flags have other names, by flag. */
const RENAMED = {
  header: "headers",
  topic: "topics",
  scenario: "scenarios",
  scenarioTimeout: "scenarioTimeoutMs",
  outage: "outageMs",
  duration: "durationMs",
  startTimeout: "startTimeoutMs",
  recoveryTimeout: "recoveryTimeoutMs",
  timeout: "commandTimeoutMs",
  maxEvidence: "maxEvidenceBytes",
} as const satisfies Record<string, keyof RunOptions>;
type Renamed = typeof RENAMED;

/** The values of the flags, by their names in camel case. A flag that was not given is absent. */
export type RunFlags = Omit<RunOptions, Renamed[keyof Renamed] | "security"> &
  SecurityFlags & { readonly [Flag in keyof Renamed]?: RunOptions[Renamed[Flag]] };

/** The keys of the file that a flag overrides, besides its own. */
const OVERRIDDEN: Readonly<Record<string, readonly string[]>> = {
  command: ["processes", "compose"],
  compose: ["command", "processes"],
  plan: ["faults", "seed"],
  faults: ["plan"],
  seed: ["plan"],
  feed: ["accepted"],
  accepted: ["feed", "key", "value", "header", "rate"],
  tls: ["mutualTls"],
  kafkaHome: ["kafkaVersion"],
  kafkaVersion: ["kafkaHome"],
};

/** Combines the file's values with the flags, which win. Maps are combined by key. */
export function mergeFlags(file: RunFlags, flags: RunFlags): RunFlags {
  const overridden = new Set(Object.keys(flags).flatMap((name) => OVERRIDDEN[name] ?? []));
  // The file's options for one target do not apply to another one.
  if (flags.target !== undefined && flags.target !== (file.target ?? flags.target))
    for (const name of ["kafkaHome", "kafkaVersion", "commandConfig"]) overridden.add(name);
  const kept: RunFlags = Object.fromEntries(
    Object.entries(file).filter(([name]) => !overridden.has(name)),
  );
  const maps = (["config", "header", "topic", "advertise"] as const)
    .filter((name) => name in kept && name in flags)
    .map((name) => [name, { ...kept[name], ...flags[name] }] as const);
  return { ...kept, ...flags, ...Object.fromEntries(maps) };
}

export function optionsOf(flags: RunFlags): RunOptions {
  const { tls: _tls, mutualTls: _mutualTls, sasl: _sasl, basePort, ...rest } = flags;
  const names: Readonly<Record<string, string>> = RENAMED;
  return {
    ...Object.fromEntries(
      Object.entries(rest).map(([name, value]) => [names[name] ?? name, value]),
    ),
    basePort: basePort === 0 ? undefined : basePort,
    security: securityOf(flags),
  };
}

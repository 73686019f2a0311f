// Combines the flags of `holdfast run` with holdfast.yaml, whose keys are their names.
import type { OptionTable } from "../../run/engine/option-table/definition.ts";
import { RUN_OPTIONS, TARGET_OPTIONS } from "../../run/engine/option-table/run.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { SECURITY_FLAGS, type SecurityFlags, securityOf } from "../common/security.ts";

export const REPLAY_DIRECTORY = "holdfast-replay";

/** The options of a run, and the shorthands for parts of `security`. */
export const RUN_FLAGS: OptionTable = { ...RUN_OPTIONS, ...SECURITY_FLAGS };

/** The values of `RUN_FLAGS`. One that was not given is absent. */
export type RunFlags = RunOptions & SecurityFlags;

/** Combines the file's values with the flags, which win. Maps are combined by key. */
export function mergeFlags(file: RunFlags, flags: RunFlags): RunFlags {
  const overridden = Object.keys(flags).flatMap((name) => RUN_FLAGS[name]?.overrides ?? []);
  // The file's options for one target do not apply to another one.
  if (flags.target !== undefined && flags.target !== (file.target ?? flags.target))
    overridden.push(...Object.keys(TARGET_OPTIONS));
  const merged = new Map<string, unknown>(Object.entries(file));
  for (const name of overridden) merged.delete(name);
  for (const [name, value] of Object.entries(flags)) {
    const isMap = RUN_FLAGS[name]?.type.collects === "map";
    merged.set(name, isMap ? Object.assign({}, merged.get(name), value) : value);
  }
  return Object.fromEntries(merged);
}

export function optionsOf(flags: RunFlags): RunOptions {
  const { tls: _tls, mutualTls: _mutualTls, sasl: _sasl, basePort, ...rest } = flags;
  return { ...rest, basePort: basePort === 0 ? undefined : basePort, security: securityOf(flags) };
}

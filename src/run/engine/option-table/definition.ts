import type { ValueType } from "./values.ts";

/** One option. Its flag, its key in holdfast.yaml, its validation and its saved form all follow from this. */
export interface OptionDefinition<T = unknown> {
  readonly type: ValueType<T>;
  /** Such as `--feed <source>`. Its name is also the key in holdfast.yaml. */
  readonly flag?: string;
  /** For `--help` and the JSON Schema. With this but no flag, its name is its key. With neither, only the library has it. */
  readonly help?: string;
  readonly default?: T;
  /** The default in words, if it is not a value or applies at a lower layer. */
  readonly defaultHelp?: string;
  /** The other options of holdfast.yaml that its flag replaces. */
  readonly overrides?: readonly string[];
}

/** An option of a run. It must say what is saved of it, so that no secret is saved by accident. */
export interface RunOptionDefinition<T = unknown> extends OptionDefinition<T> {
  /** Returns what a replay gets. It reports each part that it withholds, as a suffix to the option's name. */
  save(value: T, withhold: (part: string) => void): T | undefined;
}

/** Definitions by the names that their options have in the library. */
export type OptionTable = Readonly<Record<string, OptionDefinition>>;

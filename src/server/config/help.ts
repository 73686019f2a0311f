import { allKeys } from "./keys.ts";
import type { ConfigSpec } from "./spec.ts";
import { TOPIC_CONFIG_KEYS, TOPIC_CONFIGS } from "./topic-config-keys.ts";

/**
 * Renders the output of `--help-config`: the broker and topic configs whose entry contains `text`.
 */
export function configurationHelp(text = ""): string {
  const broker = [...allKeys()].filter(isPublic).map(([key, { updateMode, ...spec }]) => {
    return help(key, spec, updateMode === "read-only" ? "" : `, ${updateMode}`);
  });
  const topics = TOPIC_CONFIG_KEYS.map((key) => help(key, TOPIC_CONFIGS[key], ", topic config"));
  const found = [...broker, ...topics].filter((lines) => lines.includes(text));
  return found.length === 0 ? `No config matches "${text}"` : found.join("\n");
}

function help(
  key: string,
  spec: Pick<ConfigSpec<unknown>, "type" | "defaultText" | "doc">,
  remark: string,
): string {
  const { type, defaultText, doc } = spec;
  const value = defaultText === "" ? "empty" : (defaultText ?? "none");
  return `${key}\n    ${type.kind}, default ${value}${remark}: ${doc}`;
}

/** Whether a config entry is shown to users. */
export function isPublic([, spec]: [string, ConfigSpec<unknown>]): boolean {
  return !spec.isInternal;
}

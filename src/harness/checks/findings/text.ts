import type { Advice } from "../types.ts";

/** Returns "1 record" or "1,200 records", with an optional adjective. */
export function records(count: number, adjective = ""): string {
  const noun = count === 1 ? "record" : "records";
  return [count.toLocaleString("en-US"), adjective, noun].filter((word) => word !== "").join(" ");
}

/** Returns the singular or the plural form, whichever agrees with `count`. */
export function agree(count: number, singular: string, plural: string): string {
  return count === 1 ? singular : plural;
}

/** Returns "a", "a and b" or "a, b and c". */
export function list(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}

/** Quotes a name that a client chose, such as a group id, and escapes its control characters. */
export function quote(name: string): string {
  return JSON.stringify(name);
}

export function acksConfig(acks: number): string {
  return `acks=${acks === -1 ? "all" : acks}`;
}

/** Ends the cause of a loss that happened although the producer did everything right. */
export const CLUSTERS_LOSS =
  "This loss is the cluster's: no change to the application prevents it.";

export type ConfigChange = Advice["configs"][number];

export const THREE_REPLICAS: ConfigChange = {
  scope: "topic",
  name: "replication.factor",
  value: "3",
};
export const MIN_ISR_2: ConfigChange = { scope: "topic", name: "min.insync.replicas", value: "2" };
export const FSYNC: ConfigChange = { scope: "topic", name: "flush.messages", value: "1" };
export const NO_UNCLEAN_ELECTION: ConfigChange = {
  scope: "topic",
  name: "unclean.leader.election.enable",
  value: "false",
};

/**
 * Returns advice such as "Set acks=all on the producer, and flush.messages=1 on the topic." `clientPlace`
 * replaces "on the producer" and "on the consumer".
 */
export function setConfigs(
  configs: readonly ConfigChange[],
  remark = "",
  clientPlace?: string,
): Advice {
  const scopes = [...new Set(configs.map(({ scope }) => scope))];
  const parts = scopes.map((scope) => {
    const changes = configs.filter((config) => config.scope === scope);
    const place = (scope === "topic" ? undefined : clientPlace) ?? `on the ${scope}`;
    return `${list(changes.map(({ name, value }) => `${name}=${value}`))} ${place}`;
  });
  return { text: `Set ${parts.join(", and ")}. ${remark}`.trimEnd(), configs };
}

/** Returns advice that no config can replace. */
export function changeCode(text: string): Advice {
  return { text, configs: [] };
}

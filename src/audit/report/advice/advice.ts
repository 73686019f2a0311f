import type { Library, Fix, Framework } from "../../checks/results/cause.ts";
import type { Principle } from "../../checks/verdict/principle.ts";
import { GENERAL_RULES, PRECAUTIONS, recipeOf } from "./advice-table.ts";
import { list } from "../text/grammar.ts";
import type { Advice } from "../model/types.ts";

/** The location from which a framework takes the configs for the clients that it creates. */
const CONFIG_PLACES: Partial<Record<Library | Framework, string>> = {
  camel: "on the Kafka component",
  faststream: "on the subscriber",
  celery: "in Celery's config",
  streams: "in the Streams config",
  connect: "in the connector's config",
};

/** Follows the fix of a report's first error. A bug of the library looks like a mistake of the application. */
export const UPGRADE_ADVICE =
  "If your code does this already, try the client library's newest release.";
const UNKNOWN_LIBRARY = "The client library was not recognized, and may use other names.";
const NO_TESTED_CHANGE = "There is no tested fix for this cause, only a general rule.";

/**
 * Puts a fix into the words of the client's library, such as "Set acks=all on the producer." The changes keep their order,
 * and the library's traps follow them. `principle` is that of its finding.
 */
export function describeFix(fix: Fix, principle?: Principle): Advice {
  if (fix.changes.length === 0 && principle !== undefined)
    return { ...fix, text: `${NO_TESTED_CHANGE} ${GENERAL_RULES[principle]}`, configs: [] };
  const library = fix.library ?? "unknown";
  const recipes = fix.changes.map((change) => recipeOf(change, library, fix.framework));
  const named = recipes.flatMap(({ scope, configs: values = {} }) =>
    Object.entries(values).map(([name, value]) => [name, { scope, name, value }] as const),
  );
  const configs = [...new Map(named).values()];
  const condition = recipes.find((recipe) => recipe.condition !== undefined)?.condition;
  const verb = condition === undefined ? "Set" : `${condition}, set`;
  const settings = [
    describeConfigs(verb, configs, CONFIG_PLACES[fix.framework ?? library]),
    library === "unknown" && configs.some(({ scope }) => isOfClient(scope)) ? UNKNOWN_LIBRARY : "",
  ];
  const texts = recipes.flatMap(({ configs: own, text = "" }) => [...(own ? settings : []), text]);
  const precautions = PRECAUTIONS.map(([changes, words]) =>
    changes.some((each) => fix.changes.includes(each)) ? (words[library] ?? "") : "",
  );
  const sentences = [...texts, ...precautions].flatMap((text) => text.split(/(?<=\.) /));
  return { ...fix, text: [...new Set(sentences.filter(Boolean))].join(" "), configs };
}

function isOfClient(scope: string): boolean {
  return scope === "producer" || scope === "consumer";
}

/** `clientPlace` replaces "on the producer" and "on the consumer". */
function describeConfigs(
  verb: string,
  configs: Advice["configs"],
  clientPlace: string | undefined,
): string {
  const parts = [...new Set(configs.map(({ scope }) => scope))].map((scope) => {
    const changes = configs.filter((config) => config.scope === scope);
    const place = (isOfClient(scope) ? clientPlace : undefined) ?? `on the ${scope}`;
    return `${list(changes.map(({ name, value }) => `${name}=${value}`))} ${place}`;
  });
  return parts.length === 0 ? "" : `${verb} ${parts.join(", and ")}.`;
}

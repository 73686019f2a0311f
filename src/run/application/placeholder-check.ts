// Rejects a placeholder that nothing would replace. Braces also belong to JSON, shells and their tools, so only `{name}` counts.
import { ClusterError } from "../../client/errors.ts";
import { savedNamesOf } from "./delivery/common/request-step.ts";
import { namesIn, SHELL_QUOTED } from "./delivery/common/templates.ts";
import type { DeliveryOptions } from "./delivery/spec.ts";
import { longFormOf } from "./addresses/dependency-option.ts";
import type { ApplicationOptions, SetupStep } from "./options.ts";

/** Shorter names resemble each other by chance. */
const MIN_TYPO_LENGTH = 4;
const OF_INPUT = ["id", "uuid", "key", "now"];
const OF_CLUSTER = ["brokers", "schema-registry"];
/** Matches `{db.host}` and `{db.port}`, but not Spring's `${db.host}` or Camel's `{{db.host}}`. */
const ADDRESS_PART = /(?<![${])\{([\w.-]+)\.(?:host|port)\}/g;

type Options = ApplicationOptions & DeliveryOptions;

/** An option, or a step of one. */
interface Place {
  readonly name: string;
  readonly templates?: readonly (string | undefined)[];
  readonly command?: string | undefined;
  /** The placeholders that are replaced in it. */
  readonly known: readonly string[];
}

/**
 * Throws INVALID_ARGUMENT for an unknown placeholder. `{job}` and `{port}` must have been replaced. Without `setup`,
 * `{name}` in a key, a value, a sink or the check is text, such as a GraphQL selection or a Redis hash tag.
 */
export function checkPlaceholders(options: Options): void {
  const addresses = (options.dependencies ?? [])
    .map(longFormOf)
    .flatMap(({ name, address }) => (address === undefined ? [] : name));
  checkAddressParts(options, [...addresses, "schema-registry"]);
  const saved = savedNamesOf(options.setup);
  const reserved = [...OF_INPUT, ...OF_CLUSTER, "job", "port", ...addresses];
  const taken = saved.find((name) => reserved.includes(name));
  if (taken !== undefined)
    fail(`setup cannot save {${taken}}, which already has a meaning. Choose another name.`);
  const places = [
    ...placesOfSteps("setup", options.setup ?? [], [...OF_CLUSTER, ...addresses]),
    ...placesOfInput(options, [...OF_INPUT, ...saved]),
    ...(options.setup === undefined ? [] : placesOfOutput(options, [...addresses, ...saved])),
  ];
  for (const place of places) checkPlace(place, saved);
  for (const sink of sinksOf(options).filter((each) => /^(file|stdout):/.test(each))) {
    const name = namesIn(sink, saved).find((each) => saved.includes(each));
    if (name !== undefined)
      fail(`Only exec:COMMAND and an HTTP URL are sinks that can have {${name}}. Use one of them.`);
  }
}

/** A command is not checked, because it may be a script with such braces of its own. */
function checkAddressParts({ env, processes = {} }: Options, known: readonly string[]): void {
  const variables = JSON.stringify([env, Object.values(processes).map((each) => each.env)]);
  for (const [placeholder, name = ""] of variables.matchAll(ADDRESS_PART))
    if (!known.includes(name))
      fail(
        `Unknown placeholder ${placeholder} in env. It needs a dependency with an address, as in --dependency ${name}=localhost:5432.`,
      );
}

function checkPlace({ name, templates = [], command = "", known }: Place, saved: string[]): void {
  const used = [
    ...namesIn([...templates, command.replaceAll(SHELL_QUOTED, " ")].join(" "), saved),
    // In quotes, braces may be the syntax of awk, jq or SQL, as in '{print}'.
    ...namesIn(command, saved).filter((each) => saved.some((other) => resembles(each, other))),
  ];
  const unknown = used.find((each) => !known.includes(each));
  if (unknown === undefined) return;
  const choices = known.map((each) => `{${each}}`).join(", ");
  fail(
    `Unknown placeholder {${unknown}} in ${name}. ${choices === "" ? "Save" : `Use ${choices}, or save`} it in an earlier step of setup. If it is text, write { ${unknown} }, or in a JSON string \\u007b${unknown}}.`,
  );
}

function placesOfSteps(option: string, steps: readonly SetupStep[], known: string[]): Place[] {
  return steps.map((step, index) => ({
    name: `${option} step ${index + 1}`,
    known: [...known, ...savedNamesOf(steps.slice(0, index))],
    ...("url" in step
      ? { templates: [step.url, step.body, ...Object.values(step.header ?? {})] }
      : { command: step.command }),
  }));
}

function placesOfInput(options: Options, known: string[]): Place[] {
  const { feed = [], key, value, headers = {} } = options;
  return [
    ...(typeof feed === "string"
      ? [{ name: "--feed", templates: /^https?:/.test(feed) ? [feed] : [], known }]
      : placesOfSteps("feed", feed, known)),
    { name: "--header", templates: Object.values(headers), known },
    ...(options.setup === undefined
      ? []
      : [
          { name: "--key", templates: [key], known },
          { name: "--value", templates: [value], known },
        ]),
  ];
}

function placesOfOutput(options: Options, known: string[]): Place[] {
  return [
    ...sinksOf(options).map((sink) => ({
      name: "a sink",
      templates: /^https?:/.test(sink) ? [sink] : [],
      command: sink.startsWith("exec:") ? sink : undefined,
      known,
    })),
    { name: "--check", command: options.check, known: [...OF_CLUSTER, ...known] },
  ];
}

function sinksOf({ expect = [], orExpect = [] }: Options): string[] {
  return [...expect, ...orExpect];
}

/** Whether two names are equal but for their case and one typo. */
function resembles(a: string, b: string): boolean {
  if (Math.min(a.length, b.length) < MIN_TYPO_LENGTH) return a === b;
  const shortened = (name: string): string[] =>
    Array.from({ length: name.length + 1 }, (_, at) => name.slice(0, at) + name.slice(at + 1));
  return shortened(a.toLowerCase()).some((each) => shortened(b.toLowerCase()).includes(each));
}

function fail(message: string): never {
  throw new ClusterError("INVALID_ARGUMENT", message);
}

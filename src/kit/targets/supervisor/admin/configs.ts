// Reads and changes the configs of topics and groups.
import { ClusterError } from "../../../../client/errors.ts";
import type { Injected } from "../../../../faults/table.ts";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import { unlessCancelled } from "../state/caller.ts";
import type { Admin } from "./admin.ts";

/** Kafka's id of each type of resource, and of the source of the configs that are set on such a resource. */
const RESOURCES = {
  topic: { resourceType: 2, ownSource: 1 },
  group: { resourceType: 32, ownSource: 8 },
};
const SET = 0;
const DELETE = 1;

type ResourceKind = keyof typeof RESOURCES;
type ConfigChanges = Injected<"configure-topic">["config"];

/** A resource's own configs by name. Null stands for the brokers' default. */
type Overrides = Readonly<Record<string, string | null>>;

/** Converts the values to the strings that the Kafka protocol carries. */
export function overridesOf(config: ConfigChanges): Overrides {
  return Object.fromEntries(
    Object.entries(config).map(([name, value]) => [name, value === null ? null : String(value)]),
  );
}

/** Sets or removes configs of a topic. Resolves with their previous values when the brokers have applied them. */
export async function configureTopic(
  admin: Admin,
  topic: string,
  config: Overrides,
): Promise<Overrides> {
  await admin.until(`topic ${topic}`, (snapshot) =>
    snapshot.findPartition({ topic, partition: 0 }),
  );
  return alterConfigs(admin, "topic", topic, config);
}

/** Like `configureTopic`, for a group that need not exist. Rejects with INVALID_CONFIG for a bad key or value. */
export function configureGroup(
  admin: Admin,
  group: string,
  config: ConfigChanges,
): Promise<Overrides> {
  return alterConfigs(admin, "group", group, overridesOf(config), (reason) => {
    const message = `Cannot configure group ${JSON.stringify(group)}: ${reason}`;
    throw new ClusterError("INVALID_CONFIG", message);
  });
}

/** Returns all configs of each resource, in the order of `names`. */
export async function describeConfigs(admin: Admin, kind: ResourceKind, names: readonly string[]) {
  const { resourceType } = RESOURCES[kind];
  const resources = names.map((resourceName) => ({
    resourceType,
    resourceName,
    configurationKeys: null,
  }));
  const response = await admin.call(
    APIS.describeConfigs,
    1,
    { resources },
    ({ results }) => results,
  );
  return names.map(
    (name) => response.results.find(({ resourceName }) => resourceName === name)?.configs ?? [],
  );
}

/** Applies `config`, and resolves with the previous values. `onInvalid` gets the broker's reason for INVALID_CONFIG. */
async function alterConfigs(
  admin: Admin,
  kind: ResourceKind,
  resourceName: string,
  config: Overrides,
  onInvalid?: (reason: string) => never,
): Promise<Overrides> {
  const { resourceType, ownSource } = RESOURCES[kind];
  const [before = []] = await describeConfigs(admin, kind, [resourceName]);
  const own = before.filter(({ configSource }) => configSource === ownSource);
  const configs = Object.entries(config).map(([name, value]) => ({
    name,
    value,
    configOperation: value === null ? DELETE : SET,
  }));
  await admin.call(
    APIS.incrementalAlterConfigs,
    1,
    { resources: [{ resourceType, resourceName, configs }], validateOnly: false },
    ({ responses }) => {
      const invalid = responses.find(({ errorCode }) => errorName(errorCode) === "INVALID_CONFIG");
      if (invalid !== undefined) onInvalid?.(invalid.errorMessage ?? "a config is invalid");
      return responses;
    },
  );
  admin.onAccepted();
  await admin.waitForMetadata().catch(unlessCancelled);
  return Object.fromEntries(
    configs.map(({ name }) => [name, own.find((each) => each.name === name)?.value ?? null]),
  );
}

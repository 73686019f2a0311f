// The application's way to the run's schema registry. Every run has one, so it is kept apart from the dependencies that
// the user names: an application that never calls it must be tested as if it did not exist.
import type { Address } from "../../../base/address.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { InstanceControl, SchemaRegistryControl } from "../../../faults/model/application.ts";
import {
  type ActiveRule,
  type CallRule,
  SCHEMA_REGISTRY,
} from "../../../faults/model/dependency.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { EventSink } from "../../../timeline/writer.ts";
import { DependencyRelays, type Entrance } from "../../relays/relays.ts";
import type { DeliverySpec } from "../delivery/spec.ts";
import type { Environment, Program, Routes } from "../processes/spec.ts";
import { bystandersAt, checkIsReachable, openRelay, withAddress } from "./dependencies.ts";
import { type Location, parseLocation } from "../addresses/location.ts";
import type { DependencySpec } from "./spec.ts";

const PLACEHOLDER = "schema-registry";
/**
 * The variables from which frameworks read the registry's URL. Without such a serializer, a Java client at most logs
 * the config as unused. Camel's variable is left out, because it rejects an option that it cannot bind.
 */
const VARIABLES = [
  "SCHEMA_REGISTRY_URL",
  // Quarkus and Micronaut read this one.
  "KAFKA_SCHEMA_REGISTRY_URL",
  // Spring Cloud Stream's binder inherits this one.
  "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL",
  "CONNECT_KEY_CONVERTER_SCHEMA_REGISTRY_URL",
  "CONNECT_VALUE_CONVERTER_SCHEMA_REGISTRY_URL",
];
const URL_VARIABLE = /SCHEMA.?REGISTRY.?URL/i;
/** The number of connections whose owners are looked up. A client without a cache may open one for each record. */
const MAX_LOOKUPS = 32;

export interface SchemaRegistrySpec {
  /** The user's registry. Default: the cluster's. */
  readonly url: string | undefined;
  /** The address of the relay. Null for HTTPS, whose certificate would not be valid for a relay. */
  readonly listen: Address | null;
  readonly entrance?: Entrance;
  /** Whether programs get the usual variables, and not only the placeholder. */
  readonly setsVariables: boolean;
  /** Whether the feed registers schemas, whose ids the application must resolve. */
  readonly holdsFeedSchemas: boolean;
}

/** Throws INVALID_ARGUMENT. */
export function schemaRegistrySpecOf(
  { url, port = 0 }: { readonly url: string | undefined; readonly port: number | undefined },
  dependencies: readonly DependencySpec[],
  { schemas }: DeliverySpec,
): SchemaRegistrySpec {
  if (url !== undefined && !(/^https?:\/\/[^,]+$/.test(url) && URL.canParse(url))) {
    const message = "--schema-registry needs one HTTP URL, such as http://localhost:8081.";
    throw new ClusterError("INVALID_ARGUMENT", message);
  }
  const isDependency = dependencies.some(({ name }) => URL_VARIABLE.test(name));
  const setsVariables = url !== undefined || !isDependency;
  const listen = url?.startsWith("https:") === true ? null : { host: LOOPBACK, port };
  const holdsFeedSchemas =
    schemas.topic !== undefined && (schemas.key ?? schemas.value) !== undefined;
  return { url, listen, setsVariables, holdsFeedSchemas };
}

/** Throws INVALID_ARGUMENT if none of the application's programs could resolve the schema ids of the feed. */
export function checkFeedIsReadable(
  { url, setsVariables, holdsFeedSchemas }: SchemaRegistrySpec,
  programs: readonly Program[],
): void {
  if (url !== undefined || !holdsFeedSchemas) return;
  if (programs.some((each) => learnsOfRegistry(each, setsVariables))) return;
  const message = `The feed's schema would be in the run's registry, but the application uses another. Name that with --schema-registry, or give the application {${PLACEHOLDER}}.`;
  throw new ClusterError("INVALID_ARGUMENT", message);
}

/** Whether a program gets the URL of the run's registry, in its command or its variables. */
function learnsOfRegistry(program: Program, setsVariables: boolean): boolean {
  const url = `{${PLACEHOLDER}}`;
  const { command, env } = withSchemaRegistry(program, url, setsVariables);
  return [...command, ...Object.values(env)].some((text) => text?.includes(url));
}

/** Replaces the placeholder. Adds the usual variables, unless the program's own name another registry. */
export function withSchemaRegistry(program: Program, url: string, setsVariables: boolean): Program {
  const { command, env } = withAddress(program, PLACEHOLDER, url);
  const variables = setsVariables && !namesOwnRegistry(program.env) ? VARIABLES : [];
  return { command, env: { ...Object.fromEntries(variables.map((name) => [name, url])), ...env } };
}

function namesOwnRegistry(env: Environment): boolean {
  return Object.entries(env).some(
    ([name, value]) => URL_VARIABLE.test(name) && value?.includes(`{${PLACEHOLDER}}`) === false,
  );
}

export interface SchemaRegistryContext {
  readonly timeline: EventSink;
  /** The URL of the cluster's registry. */
  readonly clusterUrl: string;
  readonly instanceAt: (clientPort: number) => Promise<InstanceControl | null>;
}

/** The relay in front of the schema registry. */
export class SchemaRegistryRelay implements Routes, SchemaRegistryControl {
  /** The real URL, which may have a login. */
  readonly url: string;
  readonly #spec: SchemaRegistrySpec;
  readonly #location: Location;
  readonly #relays: DependencyRelays;
  /** The owner of each connection that has carried a call, by the client's port. */
  readonly #callers = new Map<number, Promise<InstanceControl | null>>();
  #address: Address | null = null;

  /** Opens nothing. Call `close` in the end. */
  constructor(spec: SchemaRegistrySpec, context: SchemaRegistryContext) {
    this.url = spec.url ?? context.clusterUrl;
    this.#spec = spec;
    this.#location = parseLocation(this.url);
    const append: EventSink["append"] = (fact) => {
      context.timeline.append(fact);
      if (fact.kind !== "dependency-call" || this.#callers.has(fact.clientPort)) return;
      if (this.#callers.size < MAX_LOOKUPS)
        this.#callers.set(fact.clientPort, context.instanceAt(fact.clientPort));
    };
    // The number in /schemas/ids/1 is not the id of an input.
    this.#relays = new DependencyRelays({
      timeline: { append },
      inputsIn: () => [],
    });
  }

  get relayPorts(): number[] {
    return this.#address === null ? [] : [this.#address.port];
  }

  /** Rejects with INVALID_ARGUMENT if the registry cannot be reached, or a fixed port is in use. */
  async open(): Promise<void> {
    const { address: upstream } = this.#location;
    const { listen, entrance } = this.#spec;
    await checkIsReachable(SCHEMA_REGISTRY, upstream);
    if (listen === null) return;
    const relay = {
      name: SCHEMA_REGISTRY,
      upstream,
      protocol: "http",
      listen,
      entrance,
      isBystander: bystandersAt(listen),
    } as const;
    const port = await openRelay(this.#relays, relay, SCHEMA_REGISTRY, "--schema-registry-port");
    this.#address = { ...listen, port };
  }

  direct(program: Program): Program {
    return withSchemaRegistry(program, this.url, this.#spec.setsVariables);
  }

  relayed(program: Program): Program {
    const url = this.#address === null ? this.url : this.#location.at(this.#address);
    return withSchemaRegistry(program, url, this.#spec.setsVariables);
  }

  add(rule: CallRule): ActiveRule {
    return this.#relays.add(rule);
  }

  async callers(): Promise<InstanceControl[]> {
    const instances = (await Promise.all(this.#callers.values())).filter((each) => each !== null);
    return [...new Map(instances.map((each) => [each.name.replace(/#\d+$/, ""), each])).values()];
  }

  endCalls(): void {
    this.#relays.endCalls();
  }

  close(): Promise<void> {
    return this.#relays.close();
  }
}

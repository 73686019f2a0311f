import { type Address, addressText } from "../../../base/address.ts";
import type { Entrance } from "../../relays/relays.ts";
import { parseLocation } from "../addresses/location.ts";
import type { SchemaRegistrySpec } from "../dependencies/schema-registry.ts";
import type { DependencySpec } from "../dependencies/spec.ts";
import type { Forwarder } from "./forwarder.ts";
import type { Relay } from "./relay.ts";
import type { Detour, Server } from "./servers.ts";

export interface DetourOptions {
  readonly forwarder: Pick<Forwarder, "host" | "has" | "listen" | "expose">;
  readonly relay: Relay;
  readonly servers: readonly Server[];
  /** The dependencies that the options name. The containers can call only the webhooks among them. */
  readonly named: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
}

/** The two ways to one port of a server: through its relay, or directly. */
export interface ServerRoute {
  readonly service: string;
  readonly entrance: Entrance;
  readonly upstream: Address;
  readonly protocol: "tcp" | undefined;
}

/** The relays of a Compose project, and how its application reaches them. */
export interface Detours extends Detour {
  readonly routes: readonly ServerRoute[];
  /** The URL at which the containers reach the run's schema registry. */
  readonly schemaRegistryUrl: string;
  readonly dependencies: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
  /** The servers that the application can only call directly. Each has `noRelay`. */
  readonly unrelayed: readonly Server[];
}

/** Opens a port of the forwarder for each relay. A server gets all of its ports, or no relay. */
export async function openDetours(options: DetourOptions): Promise<Detours> {
  const { forwarder, named } = options;
  const servers: Server[] = [];
  const routes: ServerRoute[] = [];
  const unrelayed: Server[] = [];
  const dependencies: DependencySpec[] = [];
  for (const server of options.servers) {
    const { service, ports, requiresTls } = server;
    if (server.noRelay !== undefined || ports.some((each) => forwarder.has(each))) {
      unrelayed.push({ ...server, noRelay: server.noRelay ?? "shared-port" });
      continue;
    }
    const own = await Promise.all(ports.map((each) => openRoute(server, each, options)));
    servers.push(server);
    routes.push(...own);
    dependencies.push({ kind: "compose", name: service, requiresTls, routes: own });
  }
  const variables: Record<string, string> = {};
  dependencies.push(...named.filter(({ kind }) => kind !== "webhook"));
  for (const webhook of named.filter(({ kind }) => kind === "webhook")) {
    const entrance = await openEntrance(0, options);
    dependencies.push({ ...webhook, entrance });
    variables[webhook.name] = `http://${addressText(entrance.address)}`;
  }
  const registry = await openSchemaRegistry(options);
  return {
    servers,
    routes,
    address: forwarder.host,
    variables,
    dependencies,
    unrelayed,
    ...registry,
  };
}

async function openRoute(
  { service, opaquePorts }: Server,
  port: number,
  options: DetourOptions,
): Promise<ServerRoute> {
  return {
    service,
    entrance: await openEntrance(port, options),
    // The name still leads to the server after a reset command has replaced its container.
    upstream: await options.forwarder.expose({ host: service, port }),
    protocol: opaquePorts.includes(port) ? "tcp" : undefined,
  };
}

async function openSchemaRegistry(
  options: DetourOptions,
): Promise<Pick<Detours, "schemaRegistry" | "schemaRegistryUrl">> {
  const { schemaRegistry } = options;
  // The cluster has not started yet, but the URL of its registry has nothing besides its address.
  const { url = "http://localhost", listen } = schemaRegistry;
  if (listen === null) return { schemaRegistry, schemaRegistryUrl: url };
  const entrance = await openEntrance(listen.port, options);
  return {
    schemaRegistry: { ...schemaRegistry, entrance },
    schemaRegistryUrl: parseLocation(url).at(entrance.address),
  };
}

async function openEntrance(port: number, { forwarder, relay }: DetourOptions): Promise<Entrance> {
  const upstreams: Address[] = [];
  const listener = relay.fromContainers(() => upstreams);
  return { address: await forwarder.listen(port, listener), upstreams };
}

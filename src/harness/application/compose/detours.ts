import { type Address, addressText } from "../../../base/address.ts";
import { checkPortIsFree } from "../../targets/nodes/ports.ts";
import { parseLocation } from "../dependencies/location.ts";
import type { SchemaRegistrySpec } from "../dependencies/schema-registry.ts";
import type { DependencySpec } from "../dependencies/spec.ts";
import type { Detour, Server } from "./servers.ts";
import type { HostRoute } from "./network.ts";

/** The variable of a webhook is set before its relay listens, so that cannot have a port that the system chooses. */
const FIRST_WEBHOOK_PORT = 18_080;
const MAX_PORT_ATTEMPTS = 100;

export interface DetourOptions {
  readonly route: HostRoute;
  readonly servers: readonly Server[];
  /** The dependencies that the options name. The containers can call only the webhooks among them. */
  readonly named: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
  /** Returns the IP address of a service's container, if it runs. */
  readonly addressOf: (service: string) => string | undefined;
}

/** The relays of a Compose project, and how its application reaches them. */
export interface Detours extends Detour {
  /** The URL at which the containers reach the run's schema registry. */
  readonly schemaRegistryUrl: string;
  readonly dependencies: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
  /** The services that the application calls directly, because something else has one of their ports. */
  readonly blocked: readonly { readonly service: string; readonly port: number }[];
}

/** Assigns the ports of the run's address on the project's network. A server gets all of its ports, or no relay. */
export async function detoursOf({
  route,
  servers,
  named,
  schemaRegistry,
  addressOf,
}: DetourOptions): Promise<Detours> {
  const taken = new Set<number>();
  const listenAt = (port: number): Address => ({ host: route.listenHost, port });
  const isFree = async (port: number): Promise<boolean> =>
    !taken.has(port) &&
    checkPortIsFree(route.listenHost, port).then(
      () => true,
      () => false,
    );
  const relayed: Server[] = [];
  const blocked: Detours["blocked"][number][] = [];
  for (const server of servers) {
    const { service, ports } = server;
    const port = await findAsync(ports, async (each) => !(await isFree(each)));
    if (port !== undefined) blocked.push({ service, port });
    else {
      relayed.push(server);
      for (const each of ports) taken.add(each);
    }
  }
  const dependencies = relayed.map((server) => dependencyOf(server, listenAt, addressOf));
  const variables: Record<string, string> = {};
  const candidates = Array.from(
    { length: MAX_PORT_ATTEMPTS },
    (_, index) => FIRST_WEBHOOK_PORT + index,
  );
  const takePort = async (): Promise<number> => {
    const port = (await findAsync(candidates, isFree)) ?? FIRST_WEBHOOK_PORT;
    taken.add(port);
    return port;
  };
  dependencies.push(...named.filter(({ kind }) => kind !== "webhook"));
  for (const webhook of named.filter(({ kind }) => kind === "webhook")) {
    const port = await takePort();
    dependencies.push({ ...webhook, listen: listenAt(port) });
    variables[webhook.name] = `http://${addressText({ host: route.advertisedHost, port })}`;
  }
  return {
    servers: relayed,
    address: route.address,
    variables,
    dependencies,
    blocked,
    ...(await schemaRegistryDetourOf(schemaRegistry, route, takePort)),
  };
}

function dependencyOf(
  { service, ports, opaquePorts, requiresTls }: Server,
  listenAt: (port: number) => Address,
  addressOf: DetourOptions["addressOf"],
): DependencySpec {
  return {
    kind: "compose",
    name: service,
    requiresTls,
    routes: ports.map((port) => ({
      listen: listenAt(port),
      protocol: opaquePorts.includes(port) ? "tcp" : undefined,
      upstream: () => {
        const host = addressOf(service);
        // Nothing listens on port 0, so the connection fails as it would without the relay.
        return host === undefined ? listenAt(0) : { host, port };
      },
    })),
  };
}

async function schemaRegistryDetourOf(
  spec: SchemaRegistrySpec,
  { listenHost, advertisedHost }: HostRoute,
  takePort: () => Promise<number>,
): Promise<Pick<Detours, "schemaRegistry" | "schemaRegistryUrl">> {
  // The cluster has not started yet, but the URL of its registry has nothing besides its address.
  const { url = "http://localhost", listen } = spec;
  if (listen === null) return { schemaRegistry: spec, schemaRegistryUrl: url };
  const port = listen.port === 0 ? await takePort() : listen.port;
  return {
    schemaRegistry: { ...spec, listen: { host: listenHost, port } },
    schemaRegistryUrl: parseLocation(url).at({ host: advertisedHost, port }),
  };
}

async function findAsync<T>(
  items: readonly T[],
  test: (item: T) => Promise<boolean>,
): Promise<T | undefined> {
  for (const item of items) if (await test(item)) return item;
  return undefined;
}

import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { Execution } from "../execution/execution.ts";
import type { InstanceSpec } from "../processes/spec.ts";
import type { ServerRoute } from "./detours.ts";
import { fixedPortsOf, type Project } from "./model.ts";
import type { Relay } from "./relay.ts";

const FIRST_UNPRIVILEGED_PORT = 1024;
const LOOPBACK_OF: Readonly<Record<string, string>> = { "0.0.0.0": LOOPBACK, "::": "::1" };

/** A port of this machine that leads to a server. */
export interface PublishedPort {
  readonly port: number;
  readonly route: ServerRoute;
}

/** Returns the ports of the servers that a process can reach at localhost, and that the run may have. */
export function publishedPortsOf(
  { services }: Project,
  routes: readonly ServerRoute[],
): PublishedPort[] {
  return routes.flatMap((route) =>
    fixedPortsOf(services[route.service] ?? {})
      .filter(
        ({ host, port }) => [LOOPBACK, "0.0.0.0"].includes(host) && port >= FIRST_UNPRIVILEGED_PORT,
      )
      .filter(({ target }) => target === route.entrance.address.port)
      .map(({ port }) => ({ port, route })),
  );
}

/**
 * Leaves the `taken` ports to the run, and narrows those that the project publishes on all addresses to loopback. If a
 * container may call this machine at `gateway`, as under the name `host.docker.internal`, they are published there too.
 */
export function withLocalPorts(
  project: Project,
  taken: readonly PublishedPort[],
  gateway: string | null,
): Project {
  const text = JSON.stringify(project.services);
  const gateways =
    gateway !== null && ["host-gateway", gateway].some((each) => text.includes(each))
      ? [gateway]
      : [];
  const services = Object.entries(project.services).map(([name, service]) => {
    const ports = service.ports?.flatMap((each) => {
      const { protocol = "tcp", published, host_ip: host = "0.0.0.0" } = each;
      const isTaken = protocol === "tcp" && taken.some(({ port }) => port === Number(published));
      const own = isTaken ? [] : [LOOPBACK_OF[host] ?? host];
      const isForContainers = host === "0.0.0.0" && published !== undefined;
      return [...own, ...(isForContainers ? gateways : [])].map((address) => ({
        ...each,
        host_ip: address,
      }));
    });
    return [name, { ...service, ports }] as const;
  });
  return { ...project, services: Object.fromEntries(services) };
}

/** The application's processes on this machine. They use the relay too, so a server sees its ports and not theirs. */
export class HostProcesses {
  readonly #relay: Relay;
  /** The latest execution of each instance, by name. */
  readonly #executions = new Map<string, Execution>();
  readonly #targets = new Set<string>();

  constructor(relay: Relay) {
    this.#relay = relay;
  }

  /** Returns an instance whose client ports include those of the relay's connections for it. */
  adopt(spec: InstanceSpec): InstanceSpec {
    const { name, isDriver } = spec;
    const relayedPorts = (): number[] => this.#relay.openPortsOf(name);
    if (!isDriver) this.#targets.add(name);
    return {
      ...spec,
      launch: (streams) => {
        const execution = spec.launch({ ...streams, relayedPorts });
        this.#executions.set(name, execution);
        return execution;
      },
    };
  }

  /** Resolves with the name of the instance that has a connection between two ports, or with null. */
  async nameAt(clientPort: number, serverPort: number): Promise<string | null> {
    for (const [name, execution] of this.#executions) {
      const sockets = execution.hasExited ? [] : await execution.sockets();
      if (
        sockets.some(
          ({ localPort, remote }) => localPort === clientPort && remote?.port === serverPort,
        )
      )
        return name;
    }
    return null;
  }

  /**
   * Listens at a published port. The application's connections go to the server's relay, and so get
   * faults. Those of sinks, drivers and the reset command go to the container.
   */
  async listen({ port, route }: PublishedPort): Promise<void> {
    await this.#relay.listen(port, (client) =>
      client !== null && this.#targets.has(client) ? route.entrance.upstreams : [route.upstream],
    );
  }
}

import type { Listener } from "../../base/net.ts";
import type { Random } from "../../base/random.ts";
import type { Rpc, RpcAddress, RpcService, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import type { SimClock } from "./clock.ts";
import { SimLinks } from "./links.ts";
import { NetError } from "./net.ts";
import { type Accepter, SimRpcConnection } from "./rpc-connection.ts";

/** Max message size, equal to that of the real transport. */
const MAX_MESSAGE_BYTES = 128 * 1024 * 1024;

interface Dependencies {
  readonly clock: SimClock;
  readonly random: Random;
}

const NO_STREAM: RpcStream = {
  remote: "",
  queuedBytes: 0,
  send: () => undefined,
  end: () => undefined,
  destroy: () => undefined,
};

/** A firewall rule on one machine. Unlike a blocked link, it depends on who opened a connection. */
export interface FirewallRule {
  readonly machine: string;
  /** Whether it blocks the connections that other machines open, or those that this one opens. */
  readonly direction: "inbound" | "outbound";
  /** The only machine at the other end that it applies to. Default: all. */
  readonly peer?: string;
  /** Whether the opener's packets get a TCP reset or no response. */
  readonly action: "reset" | "drop";
  /** Whether established connections continue, as with a stateful firewall. Default: false. */
  readonly sparesEstablished?: boolean;
}

type Services = ReadonlyMap<string, RpcService>;

/**
 * The simulated network between nodes. A machine's name is the host in its addresses. Messages of a
 * stream stay in order, as over TCP: packet loss appears as delay and eventually as a broken
 * connection.
 */
export class SimRpcNet {
  readonly links: SimLinks;
  readonly #dependencies: Dependencies;
  readonly #maxMessageBytes: number;
  /** Listeners by `machine:port`. */
  readonly #listeners = new Map<string, Accepter>();
  readonly #connections = new Set<SimRpcConnection>();
  readonly #machinesWithoutPower = new Set<string>();
  readonly #firewallRules = new Set<FirewallRule>();
  #nextPort = 40_000;
  #openedCount = 0;

  constructor(dependencies: Dependencies, options: { readonly maxMessageBytes?: number } = {}) {
    this.#dependencies = dependencies;
    this.#maxMessageBytes = options.maxMessageBytes ?? MAX_MESSAGE_BYTES;
    this.links = new SimLinks(dependencies, {
      onBlocked: (from, to) =>
        this.#eachBetween(from, to, (connection) => connection.onBlocked(from, to)),
      onHealed: () => this.#each((connection) => connection.resume()),
    });
  }

  /** Number of attempts to open a stream so far, including failed ones. */
  get openedCount(): number {
    return this.#openedCount;
  }

  /** Creates the Rpc port for a new process on the machine, and marks the machine as powered on. */
  host(machine: string): SimRpcHost {
    this.#machinesWithoutPower.delete(machine);
    const host: SimRpcHost = new SimRpcHost(machine, {
      bind: (port, services) => this.#bind(host, port, services),
      unbind: (port) => this.#listeners.delete(`${machine}:${port}`),
      onListenerClosed: () => this.#each((connection) => connection.onListenerClosed(host)),
      open: (...call) => this.#open(host, ...call),
      kill: () => this.#each((connection) => connection.onProcessDeath(host)),
      removeAddress: () => this.#machinesWithoutPower.add(machine),
      powerOff: () => {
        this.#machinesWithoutPower.add(machine);
        this.#each((connection) => connection.onPowerLoss(host));
      },
    });
    return host;
  }

  /** Resets every connection between two machines and drops their messages in flight. */
  breakConnections(a: string, b: string): void {
    this.#eachBetween(a, b, (connection) => connection.break());
  }

  /** Adds a firewall rule, and returns the function that removes it. */
  addFirewallRule(rule: FirewallRule): () => void {
    this.#firewallRules.add(rule);
    this.#each((connection) => {
      if (rule.sparesEstablished !== true && matches(rule, ...connection.machines))
        connection.sever({ resetsOpener: rule.action === "reset" });
    });
    return () => void this.#firewallRules.delete(rule);
  }

  #bind(owner: SimRpcHost, wanted: number, services: Services): number {
    this.#nextPort += 1;
    const port = wanted === 0 ? this.#nextPort : wanted;
    const name = `${owner.machine}:${port}`;
    if (this.#listeners.has(name)) throw new NetError("EADDRINUSE");
    this.#listeners.set(name, { kind: "served", owner, services });
    return port;
  }

  #open(owner: SimRpcHost, ...[address, service, opening, listener]: OpenArguments): RpcStream {
    const hasPower = (machine: string): boolean => !this.#machinesWithoutPower.has(machine);
    const connection: SimRpcConnection = new SimRpcConnection(
      { ...this.#dependencies, links: this.links },
      {
        owner,
        address,
        service,
        opening,
        listener,
        hasPower,
        maxMessageBytes: this.#maxMessageBytes,
        accepter: () => {
          if (!hasPower(address.host)) return { kind: "silent" };
          const rule = [...this.#firewallRules].find((each) =>
            matches(each, owner.machine, address.host),
          );
          if (rule !== undefined) return { kind: rule.action === "reset" ? "refused" : "silent" };
          return this.#listeners.get(`${address.host}:${address.port}`) ?? { kind: "refused" };
        },
        onOver: () => this.#connections.delete(connection),
      },
    );
    this.#openedCount += 1;
    this.#connections.add(connection);
    return connection.opener;
  }

  #eachBetween(a: string, b: string, visit: (connection: SimRpcConnection) => void): void {
    this.#each((connection) => {
      if (connection.isBetween(a, b)) visit(connection);
    });
  }

  #each(visit: (connection: SimRpcConnection) => void): void {
    for (const connection of [...this.#connections]) visit(connection);
  }
}

function matches(
  { machine, direction, peer }: FirewallRule,
  opener: string,
  accepter: string,
): boolean {
  const [local, remote] = direction === "inbound" ? [accepter, opener] : [opener, accepter];
  return local !== remote && local === machine && (peer === undefined || peer === remote);
}

type OpenArguments = Parameters<Rpc["open"]>;

interface HostPorts {
  bind(port: number, services: Services): number;
  unbind(port: number): void;
  onListenerClosed(): void;
  open: Rpc["open"];
  kill(): void;
  removeAddress(): void;
  powerOff(): void;
}

/** The Rpc port of one simulated process. */
export class SimRpcHost implements Rpc {
  readonly machine: string;
  readonly #ports: HostPorts;
  /** The ports that the process listens on. */
  readonly #bound = new Set<number>();
  #isDead = false;

  constructor(machine: string, ports: HostPorts) {
    this.machine = machine;
    this.#ports = ports;
  }

  listen(address: RpcAddress, services: ReadonlyMap<string, RpcService>): Promise<Listener> {
    return new Promise((resolve) => {
      if (this.#isDead) return;
      const port = this.#ports.bind(address.port, services);
      this.#bound.add(port);
      resolve({
        host: address.host,
        port,
        close: () => {
          if (this.#bound.delete(port)) {
            this.#ports.unbind(port);
            this.#ports.onListenerClosed();
          }
          return Promise.resolve();
        },
      });
    });
  }

  open(
    address: RpcAddress,
    service: string,
    opening: Buffer,
    listener: RpcStreamListener,
  ): RpcStream {
    // A killed process runs to the end of the current tick, but must not reach other nodes.
    if (this.#isDead) return NO_STREAM;
    return this.#ports.open(address, service, opening, listener);
  }

  /**
   * Simulates kill -9: the kernel closes the process's connections, so peers notice immediately.
   */
  kill(): void {
    this.#die();
    this.#ports.kill();
  }

  /**
   * Simulates `docker kill`: peers see the connections close, and then the address neither accepts
   * nor refuses connections until the next process starts.
   */
  killContainer(): void {
    this.kill();
    this.#ports.removeAddress();
  }

  /** Simulates a power loss: peers notice nothing until a ping times out or the machine reboots. */
  powerOff(): void {
    this.#die();
    this.#ports.powerOff();
  }

  #die(): void {
    this.#isDead = true;
    for (const port of this.#bound) this.#ports.unbind(port);
    this.#bound.clear();
  }
}

import type { Address } from "../../base/address.ts";
import { type Clock, SystemClock } from "../../base/clock.ts";
import type {
  ActiveRule,
  CallRule,
  DependencyControl,
  DependencyProtocol,
} from "../../faults/model/dependency.ts";
import type { DependencyCallEvent } from "../../timeline/run-events.ts";
import type { EventSink } from "../../timeline/writer.ts";
import { TcpRelay } from "../../kit/wire/tcp-relay.ts";
import { HTTP } from "./protocols/http/framer.ts";
import { POSTGRESQL } from "./protocols/postgresql/framer.ts";
import type { Protocol } from "./protocols/protocol.ts";
import { Rule } from "./rule.ts";
import { type Endpoint, Session } from "./session.ts";
import { TCP } from "./protocols/tcp.ts";

/** The protocols that are more than TCP. */
const PROTOCOLS: readonly Protocol[] = [HTTP, POSTGRESQL];
/** The number of equal calls that are recorded in one second. */
const MAX_EQUAL_CALLS = 10;

export interface RelayOptions {
  readonly timeline: EventSink;
  /** Returns the numbers of the inputs whose ids occur in the bytes. */
  readonly inputsIn: (bytes: Buffer) => readonly number[];
  /** Returns the current number of an input, if an earlier result of `inputsIn` can be provisional. */
  readonly numberOf?: ((input: number) => number) | undefined;
  readonly clock?: Clock | undefined;
}

export interface Dependency {
  readonly name: string;
  readonly upstream: Address;
  /** Default: the first bytes of each connection decide. */
  readonly protocol?: DependencyProtocol | undefined;
  /** Whether its clients insist on TLS for PostgreSQL. Reading that protocol would decline it, so it is relayed as TCP. */
  readonly requiresTls?: boolean | undefined;
  /** Default: a free port of 127.0.0.1. */
  readonly listen?: Address | undefined;
  /** Whether a client is not the application, so that its calls get no faults and are not recorded. It must not reject. */
  readonly isBystander?: ((clientPort: number) => Promise<boolean>) | undefined;
  readonly entrance?: Entrance | undefined;
}

/** A port on another network, such as a Compose project's, through which clients reach a relay. */
export interface Entrance {
  readonly address: Address;
  /** The destinations of its connections. The relay adds its own address once it listens. */
  readonly upstreams: Address[];
}

/** The relays in front of the application's dependencies. They record its calls, and give them their faults. */
export class DependencyRelays implements DependencyControl {
  readonly #options: RelayOptions;
  readonly #clock: Clock;
  readonly #relay: TcpRelay;
  /** The protocol of each dependency, as far as it is known. */
  readonly #protocols = new Map<string, Protocol>();
  /** With the name of its dependency. */
  readonly #sessions = new Map<Session, string>();
  #rules: readonly Rule[] = [];
  #callCount = 0;
  #hasEnded = false;
  #recent = { second: 0, counts: new Map<string, number>() };

  constructor(options: RelayOptions) {
    this.#options = options;
    this.#clock = options.clock ?? new SystemClock();
    this.#relay = new TcpRelay(this.#clock);
  }

  /** Starts a relay, and resolves with its port. A dependency with several ports has a relay for each. */
  async listen(dependency: Dependency): Promise<number> {
    const { name, upstream, isBystander, entrance } = dependency;
    const { listen = { host: "127.0.0.1", port: 0 } } = dependency;
    const endpoint = this.#endpointOf(dependency);
    this.#learn(
      name,
      candidatesOf(dependency).find((each) => each.name === dependency.protocol) ?? TCP,
    );
    const port = await this.#relay.listen(listen, async (client, connection) => {
      const addresses = {
        clientPort: client.remotePort ?? 0,
        relayPorts: [client.localPort ?? [], entrance?.address.port ?? []].flat(),
        upstream,
      };
      // A session must see the first bytes. The connection reads on once it has its route.
      client.pause();
      if (this.#hasEnded || (await isBystander?.(addresses.clientPort)) === true)
        return { upstreams: [upstream] };
      const session = new Session(endpoint, connection, addresses);
      this.#sessions.set(session, name);
      void connection.closed.then(() => {
        session.onClosed();
        return this.#sessions.delete(session);
      });
      const rule = this.#rules.find((each) => each.isDown(name));
      if (rule !== undefined) session.reject(rule, this.#protocols.get(name) ?? TCP);
      return session.route;
    });
    entrance?.upstreams.push({ ...listen, port });
    return port;
  }

  list(): { readonly name: string; readonly protocol: DependencyProtocol }[] {
    return [...this.#protocols].map(([name, protocol]) => ({ name, protocol: protocol.name }));
  }

  add(definition: CallRule): ActiveRule {
    const rule: Rule = new Rule(definition, this.#clock, (stalled) => {
      this.#rules = this.#rules.filter((each) => each !== rule);
      for (const session of this.#sessions.keys()) session.onRuleEnded(rule, stalled);
    });
    this.#rules = [...this.#rules, rule];
    return rule;
  }

  /** Ends all rules and connections. Stalled calls never take effect. Later connections are only forwarded. */
  endCalls(): void {
    this.#hasEnded = true;
    for (const rule of this.#rules) rule.end("discard");
    this.#relay.disconnect();
  }

  /** Ends all calls, and closes all relays. */
  async close(): Promise<void> {
    this.endCalls();
    await this.#relay.close();
  }

  #endpointOf(dependency: Dependency): Endpoint {
    const { name } = dependency;
    const candidates = candidatesOf(dependency);
    const { numberOf = (input: number) => input } = this.#options;
    return {
      name,
      clock: this.#clock,
      inputsIn: (bytes) => this.#options.inputsIn(bytes),
      protocolOf: (bytes) => {
        const found = candidates.find((each) => each.recognizes(bytes)) ?? TCP;
        this.#learn(name, found);
        return found;
      },
      ruleFor: (request) => this.#rules.find((rule) => rule.matches(name, request, numberOf)),
      goDown: (rule) => this.#goDown(rule),
      demote: (rule) => {
        for (const [session, each] of this.#sessions) if (each === name) session.demote(rule);
      },
      nextCallId: () => (this.#callCount += 1),
      record: (event) => this.#record(event),
    };
  }

  #learn(name: string, protocol: Protocol): void {
    if (protocol !== TCP || !this.#protocols.has(name)) this.#protocols.set(name, protocol);
  }

  #goDown(rule: Rule): void {
    for (const [session, name] of this.#sessions) if (rule.isDown(name)) session.goDown(rule);
  }

  #record(event: DependencyCallEvent): void {
    const second = Math.floor(this.#clock.nowMs() / 1000);
    if (second !== this.#recent.second) this.#recent = { second, counts: new Map() };
    const { endpoint, operation, status, fault, effect, inputs } = event;
    const key = `${endpoint} ${operation} ${status} ${fault} ${effect} ${inputs.join()}`;
    const count = this.#recent.counts.get(key) ?? 0;
    if (count >= MAX_EQUAL_CALLS) return;
    this.#recent.counts.set(key, count + 1);
    this.#options.timeline.append(event);
  }
}

/** Returns the protocols that the relay of a dependency may read. */
function candidatesOf({ protocol, requiresTls = false }: Dependency): Protocol[] {
  return PROTOCOLS.filter(
    (each) => each.name === (protocol ?? each.name) && !(requiresTls && each === POSTGRESQL),
  );
}

import { once } from "node:events";
import { connect } from "node:net";
import { type Address, addressText } from "../../../base/address.ts";
import { must } from "../../../base/assert.ts";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import type { Content } from "../../../audit/checks/evidence/id-matcher.ts";
import type { DependencyControl } from "../../../faults/model/dependency.ts";
import { LOOPBACK } from "../../../kit/targets/nodes/ports.ts";
import type { DependencyCallEvent, RunFact } from "../../../timeline/run-events.ts";
import type { TimelineWriter } from "../../../timeline/writer.ts";
import { type Dependency, DependencyRelays } from "../../relays/relays.ts";
import type { DeliveryTracker } from "../delivery/tracker.ts";
import { isOwnClient } from "../execution/own-clients.ts";
import type { Program, Routes } from "../processes/spec.ts";
import { relocated } from "../addresses/location.ts";
import { withAddresses } from "../addresses/address-placeholders.ts";
import { filledArguments } from "../execution/shell-placeholders.ts";
import type { DependencySpec } from "./spec.ts";
import { Webhook } from "./webhook.ts";

const CONNECT_TIMEOUT_MS = 5_000;

export interface DependenciesContext {
  readonly timeline: Pick<TimelineWriter, "append" | "nowMs">;
  /** Not called before `open`. */
  readonly inputs: () => Pick<
    DeliveryTracker,
    "inputsIn" | "numberOf" | "whenDecided" | "acceptedOf"
  >;
}

/** The servers besides Kafka that the application calls, each behind a relay that can give its calls faults. */
export class Dependencies implements Routes {
  readonly #specs: readonly DependencySpec[];
  readonly #context: DependenciesContext;
  readonly #relays: DependencyRelays;
  readonly #webhooks = new Map<string, Webhook>();
  /** The addresses of each dependency, once its relay is open. */
  readonly #addresses = new Map<string, { readonly real: Address; readonly relay: Address }>();
  /** The calls that are not on the timeline yet, because the feed has one of their inputs in flight. */
  readonly #undecidedCalls = new Set<DependencyCallEvent & { readonly timeMs: number }>();

  /** Opens nothing. Call `close` in the end. */
  constructor(specs: readonly DependencySpec[], context: DependenciesContext) {
    this.#specs = specs;
    this.#context = context;
    this.#relays = new DependencyRelays({
      timeline: { append: (fact) => this.#record(fact) },
      inputsIn: (bytes) => context.inputs().inputsIn([bytes]),
      numberOf: (input) => context.inputs().numberOf(input),
    });
    for (const { kind, name } of specs)
      if (kind === "webhook") this.#webhooks.set(name, new Webhook());
  }

  /** The means by which scenarios inject faults into the calls, if there is a dependency. */
  get control(): DependencyControl | undefined {
    return this.#specs.length === 0 ? undefined : this.#relays;
  }

  get relayPorts(): number[] {
    return [...this.#addresses.values()].map(({ relay }) => relay.port);
  }

  /** Returns the growing list of the requests that have taken effect at a webhook. */
  requestsTo(variable: string): readonly (Content | Error)[] {
    return must(this.#webhooks.get(variable), "each webhook sink has a dependency").requests;
  }

  /** Opens the relays. Rejects with INVALID_ARGUMENT if a server cannot be reached, or a fixed port is in use. */
  async open(): Promise<void> {
    for (const spec of this.#specs) {
      const { name, requiresTls } = spec;
      if (spec.kind === "compose") {
        for (const route of spec.routes) await this.#listen({ name, requiresTls, ...route });
        continue;
      }
      const { address: real, protocol } =
        spec.kind === "webhook" ? await this.#startWebhook(name) : spec.location;
      await checkIsReachable(`the dependency ${name}`, real);
      const { listen = { host: LOOPBACK, port: 0 } } = spec;
      const port = await this.#listen({
        name,
        upstream: real,
        protocol: protocol ?? undefined,
        requiresTls,
        listen,
        entrance: spec.entrance,
        isBystander: bystandersAt(listen),
      });
      this.#addresses.set(name, { real, relay: { ...listen, port } });
    }
  }

  direct(program: Program): Program {
    return this.#specs.reduce((result, spec) => this.#routed(result, spec, "real"), program);
  }

  relayed(program: Program): Program {
    return this.#specs.reduce((result, spec) => this.#routed(result, spec, "relay"), program);
  }

  /** Call it after the application and the feed have stopped. The last read of a sink can still pass through a relay. */
  endCalls(): void {
    this.#relays.endCalls();
  }

  async close(): Promise<void> {
    await this.#relays.close();
    for (const webhook of this.#webhooks.values()) webhook.close();
    for (const call of this.#undecidedCalls) this.#recordDecided(call);
  }

  async #startWebhook(name: string) {
    const address = await must(this.#webhooks.get(name), "the constructor has made it").listen();
    return { address, protocol: "http" as const };
  }

  #listen(dependency: Dependency): Promise<number> {
    return openRelay(this.#relays, dependency, `the dependency ${dependency.name}`, "listen");
  }

  #routed(program: Program, spec: DependencySpec, end: "real" | "relay"): Program {
    const { name } = spec;
    const address = this.#addresses.get(name)?.[end];
    const setVariable = (value: string) => ({ ...program, env: { ...program.env, [name]: value } });
    if (spec.kind === "placeholder")
      return withAddress(program, name, spec.location.at(address ?? spec.location.address));
    if (address === undefined) return program;
    if (spec.kind === "webhook") return setVariable(`http://${addressText(address)}`);
    // Each process keeps its own login and database.
    const value = program.env[name] ?? process.env[name];
    if (end === "real" || value === undefined) return program;
    return setVariable(relocated(value, address));
  }

  /** An event can name an input only by its final number, so it waits until the feed has its response. */
  #record(fact: RunFact): void {
    const { timeline, inputs } = this.#context;
    if (fact.kind !== "dependency-call" || fact.inputs.every((input) => input >= 0)) {
      timeline.append(fact);
      return;
    }
    const call = { ...fact, timeMs: timeline.nowMs() };
    this.#undecidedCalls.add(call);
    void inputs()
      .whenDecided(call.inputs)
      .then(() => this.#recordDecided(call));
  }

  #recordDecided(call: DependencyCallEvent & { readonly timeMs: number }): void {
    const { timeline, inputs } = this.#context;
    if (this.#undecidedCalls.delete(call))
      timeline.append({ ...call, inputs: inputs().acceptedOf(call.inputs) });
  }
}

/** Only the application is told a port that the system has chosen, which saves the search for each client's process. */
export function bystandersAt({ port }: Address): Dependency["isBystander"] {
  return port === 0 ? undefined : isOwnClient;
}

/** Resolves with the relay's port. `subject` and `option`, which fixes that port, are for the message of an error. */
export function openRelay(
  relays: DependencyRelays,
  dependency: Dependency,
  subject: string,
  option: string,
): Promise<number> {
  return relays.listen(dependency).catch((cause: unknown) => {
    const message = `Cannot open the relay of ${subject} (${messageOf(cause)}). Stop the program that has the port, or choose another with ${option}.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  });
}

/** Replaces the placeholders of one server in a program. `address` is a URL or `HOST:PORT`. */
export function withAddress({ command, env }: Program, name: string, address: string): Program {
  const replace = (text: string): string => withAddresses(text, [{ name, address }]);
  return {
    command: filledArguments(command, replace),
    env: Object.fromEntries(Object.entries(env).map(([key, text]) => [key, text && replace(text)])),
  };
}

export async function checkIsReachable(subject: string, address: Address): Promise<void> {
  const socket = connect({ ...address, autoSelectFamily: true });
  const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
  try {
    await once(socket, "connect", { signal });
  } catch (cause) {
    const { code = "" }: { readonly code?: string } = new Object(cause);
    const message = `Cannot reach ${subject} at ${addressText(address)} (${signal.aborted ? "ETIMEDOUT" : code}). Start it before the run or in --reset, or correct its address.`;
    throw new ClusterError("INVALID_ARGUMENT", message, { cause });
  } finally {
    socket.destroy();
  }
}

import { assert } from "../../../../base/assert.ts";
import { ignore } from "../../../../base/ignore.ts";
import { KeyedMutex } from "../../../../base/keyed-mutex.ts";
import { abortable } from "../../../../faults/cancellation.ts";
import type { Capability } from "../../../../faults/model/faults.ts";
import type {
  ClientExpiry,
  SessionOptions,
  Target,
  TargetSession,
} from "../../../../faults/model/fault-target.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import type { RequestGate } from "../../../wire/request-gate.ts";
import { ClusterSession, type SessionDependencies, type SessionSignals } from "./target-session.ts";

type TargetDependencies = Omit<SessionDependencies, "gate"> & {
  readonly gate: RequestGate<SupervisedNode>;
};

/** The session whose turn it is, and the one that overlaps with it. */
interface OpenSessions {
  readonly scenario: string | null;
  readonly session: ClusterSession;
  readonly signals: SessionSignals;
  /** Resolves when the overlapping session has closed. Null if there has been none. */
  overlap: Promise<void> | null;
}

/** A supervised cluster as the target of scenarios. Its sessions open one at a time, in the order of the calls. */
export class ClusterTarget implements Target {
  /** The scenario whose session is open, if any. */
  get scenario(): string | null {
    return this.#current?.session.hasBegun === true ? this.#current.scenario : null;
  }

  /** Whether a session is open, or waits to open. */
  get isInUse(): boolean {
    return this.#unclosedCount > 0;
  }

  readonly #dependencies: TargetDependencies;
  readonly #nodes: readonly SupervisedNode[];
  readonly #mutex = new KeyedMutex();
  #current: OpenSessions | null = null;
  #unclosedCount = 0;
  #cancellation = new AbortController();
  #abortion = new AbortController();

  constructor(dependencies: TargetDependencies, nodes: readonly SupervisedNode[]) {
    this.#dependencies = dependencies;
    this.#nodes = nodes;
  }

  capabilities(): Promise<readonly Capability[]> {
    return Promise.resolve(this.#dependencies.capabilities());
  }

  async open({ scenario, apis, overlaps }: SessionOptions): Promise<TargetSession> {
    const session =
      overlaps === true ? this.#openOverlapping(apis) : await this.#openNext(scenario, apis);
    // Calls run in order, so a node that has responded holds the requests.
    await Promise.all(this.#nodes.map((node) => node.call("ping", null)));
    return session;
  }

  expireClients(expiry: ClientExpiry): Promise<readonly string[]> {
    // This session holds no request and injects no fault, so it needs neither the lock nor closing.
    const session = this.#newSession("main", this.#signals, ignore);
    return session.expireClients(expiry);
  }

  cancel(): Promise<void> {
    this.#cancellation.abort();
    this.#cancellation = new AbortController();
    return this.#mutex.settled();
  }

  abort(): Promise<void> {
    this.#abortion.abort();
    this.#abortion = new AbortController();
    return this.cancel();
  }

  get #signals(): SessionSignals {
    return { cancelled: this.#cancellation.signal, aborted: this.#abortion.signal };
  }

  #openNext(scenario: string | null, apis: readonly string[]): Promise<TargetSession> {
    const { main } = this.#dependencies.gate;
    const signals = this.#signals;
    this.#unclosedCount += 1;
    return new Promise((onOpen) => {
      void this.#mutex.run("session", async () => {
        await new Promise<void>((onClosed) => {
          const session = this.#newSession("main", signals, onClosed);
          this.#current = { scenario, session, signals, overlap: null };
          main.hold(apis);
          onOpen(abortable(session, signals.aborted));
        });
        const overlap = this.#current?.overlap ?? null;
        if (overlap !== null) {
          main.open();
          await overlap;
        }
        this.#current = null;
        this.#unclosedCount -= 1;
        if (this.#unclosedCount === 0) main.open();
      });
    });
  }

  #openOverlapping(apis: readonly string[]): TargetSession {
    const { overlapping } = this.#dependencies.gate;
    const current = this.#current;
    assert(current?.overlap === null, "one session overlaps with a session that is open");
    let onClosed: () => void = ignore;
    current.overlap = new Promise((resolve) => (onClosed = resolve));
    overlapping.hold(apis);
    const session = this.#newSession("overlapping", current.signals, () => {
      overlapping.open();
      onClosed();
    });
    return abortable(session, current.signals.aborted);
  }

  #newSession(
    queue: "main" | "overlapping",
    signals: SessionSignals,
    onClosed: () => void,
  ): ClusterSession {
    const gate = this.#dependencies.gate[queue];
    return new ClusterSession({ ...this.#dependencies, gate }, signals, onClosed);
  }
}

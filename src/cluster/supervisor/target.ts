import { ignore } from "../../base/ignore.ts";
import { KeyedMutex } from "../../base/keyed-mutex.ts";
import { CAPABILITIES, type Capability } from "../../scenarios/faults.ts";
import type { ClientExpiry, Target, TargetSession } from "../../scenarios/target.ts";
import type { SupervisedNode } from "./node.ts";
import { ClusterSession, type SessionDependencies } from "./target-session.ts";

/** A supervised cluster as the target of scenarios. Its sessions open one at a time, in the order of the calls. */
export class ClusterTarget implements Target {
  /** The scenario whose session is open, if any. */
  get scenario(): string | null {
    return this.#current?.session.hasBegun === true ? this.#current.scenario : null;
  }

  readonly #dependencies: SessionDependencies;
  readonly #nodes: readonly SupervisedNode[];
  readonly #mutex = new KeyedMutex();
  #current: { readonly scenario: string | null; readonly session: ClusterSession } | null = null;
  #unclosedCount = 0;
  #cancellation = new AbortController();

  constructor(dependencies: SessionDependencies, nodes: readonly SupervisedNode[]) {
    this.#dependencies = dependencies;
    this.#nodes = nodes;
  }

  capabilities(): Promise<readonly Capability[]> {
    const emulatesPageCache = this.#nodes.every(
      ({ config }) => config["holdfast.disk.page.cache"] !== "os",
    );
    return Promise.resolve(
      CAPABILITIES.filter(
        (each) => each !== "application" && (each !== "power" || emulatesPageCache),
      ),
    );
  }

  async open({ scenario, apis }: Parameters<Target["open"]>[0]): Promise<TargetSession> {
    const { gate } = this.#dependencies;
    const cancelled = this.#cancellation.signal;
    this.#unclosedCount += 1;
    const session = await new Promise<ClusterSession>((onOpen) => {
      void this.#mutex.run("session", async () => {
        await new Promise<void>((onClosed) => {
          this.#current = {
            scenario,
            session: new ClusterSession(this.#dependencies, cancelled, onClosed),
          };
          gate.hold(apis);
          onOpen(this.#current.session);
        });
        this.#current = null;
        this.#unclosedCount -= 1;
        if (this.#unclosedCount === 0) gate.open();
      });
    });
    // Calls run in order, so a node that has responded holds the requests.
    await Promise.all(this.#nodes.map((node) => node.call("ping", null)));
    return session;
  }

  expireClients(expiry: ClientExpiry): Promise<readonly string[]> {
    // This session holds no request and injects no fault, so it needs neither the lock nor closing.
    const session = new ClusterSession(this.#dependencies, this.#cancellation.signal, ignore);
    return session.expireClients(expiry);
  }

  cancel(): Promise<void> {
    this.#cancellation.abort();
    this.#cancellation = new AbortController();
    return this.#mutex.settled();
  }
}

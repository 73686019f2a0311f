import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/ids.ts";
import { isSameReplica, type ReplicaKey } from "../core/voters.ts";
import type { FormationMessage } from "../transport/transport.ts";

/** A node's durable record of which cluster it belongs to (rule `quorum-bootstrap`). */
export type FormationState =
  /** The node has not committed to any cluster. */
  | { readonly kind: "empty" }
  /** The node has promised to join only the cluster that `founder` creates. */
  | { readonly kind: "promised"; readonly founder: ReplicaKey }
  | FormedQuorum;

/** The quorum that a node belongs to. */
export interface FormedQuorum {
  readonly kind: "formed";
  /**
   * The founder's directory id. The cluster id comes from the config, so it is the same for a
   * quorum that is founded again on an empty disk. This id is not. It is the zero UUID if the
   * founder recorded none.
   */
  readonly quorumId: Uuid;
  /** The initial voters. The node need not be one of them. */
  readonly voters: readonly ReplicaKey[];
}

export interface FormationOptions {
  readonly self: ReplicaKey;
  readonly clusterId: string;
  /** The node ids in controller.quorum.voters. This node need not be one of them. */
  readonly voterIds: readonly number[];
  /** The state that was read from disk at startup. */
  readonly state: FormationState;
}

/** An input to the Formation state machine. */
export type FormationEvent =
  /** Fired at startup and then periodically, to resend messages that may have been lost. */
  | { readonly kind: "tick" }
  | { readonly kind: "message"; readonly from: ReplicaKey; readonly message: FormationMessage }
  /** The state from the last `persist` effect is now durable. */
  | { readonly kind: "persisted" };

/** An action that the Formation state machine asks its driver to perform. */
export type FormationEffect =
  /** Write the state durably, then report `persisted`. At most one write is in flight. */
  | { readonly kind: "persist"; readonly state: FormationState }
  | { readonly kind: "send"; readonly to: number; readonly message: FormationMessage }
  /** Formation is complete. */
  | FormedQuorum;

/**
 * The pure state machine that bootstraps a new quorum from the configured voters (rule
 * `quorum-bootstrap`).
 *
 * Only the voter with the lowest id, the founder, may create the cluster, and only after every
 * other voter has durably promised to join it. A promise names the founder's directory id and is
 * never revoked. So there is at most one cluster: a founder that returns with a wiped disk cannot
 * collect the promises again. Other nodes learn the voter set from any node that has it, and a node
 * whose directory id is not in that set is an observer.
 */
export class Formation {
  readonly #options: FormationOptions;
  readonly #voterIds: readonly number[];
  #state: FormationState;
  #persisting: FormationState | null = null;
  /** On the founder, the voters that have promised to join, by node id. */
  readonly #promises = new Map<number, ReplicaKey>();
  readonly #promisedToOldDiskIds = new Set<number>();
  #effects: FormationEffect[] = [];
  #isDone = false;

  constructor(options: FormationOptions) {
    const { state } = options;
    assert(
      state.kind !== "formed",
      "Formation was started on a node that already belongs to a cluster",
    );
    this.#options = options;
    this.#voterIds = [...options.voterIds].sort((a, b) => a - b);
    this.#state = state;
  }

  /** Ids of the voters whose promise the founder is still waiting for. Used for logging. */
  get missingIds(): readonly number[] {
    return this.#otherIds.filter((id) => !this.#promises.has(id));
  }

  /** Those of `missingIds` whose promise names a previous disk of the founder. Used for logging. */
  get promisedToOldDiskIds(): readonly number[] {
    return this.missingIds.filter((id) => this.#promisedToOldDiskIds.has(id));
  }

  /**
   * Whether this node is the configured voter with the lowest id. Only that node may create the
   * cluster, since two founders could create two clusters.
   */
  get isFounder(): boolean {
    return this.#voterIds[0] === this.#options.self.nodeId;
  }

  step(event: FormationEvent): readonly FormationEffect[] {
    if (!this.#isDone) this.#on(event);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  get #otherIds(): readonly number[] {
    return this.#voterIds.filter((id) => id !== this.#options.self.nodeId);
  }

  #on(event: FormationEvent): void {
    switch (event.kind) {
      case "tick":
        this.#sendRequests();
        break;
      case "message":
        if (event.message.clusterId === this.#options.clusterId) {
          this.#onMessage(event.from, event.message);
        }
        break;
      case "persisted":
        this.#onPersisted();
        break;
    }
  }

  #sendRequests(): void {
    for (const to of this.#otherIds) this.#sendRequest(to);
    // A founder that is the only voter needs no promises.
    if (this.isFounder) this.#foundIfPromised();
  }

  /** A node that already belongs to a cluster responds to either request with `formed`. */
  #sendRequest(to: number): void {
    const { clusterId } = this.#options;
    this.#send(
      to,
      this.isFounder
        ? { kind: "askPromise", clusterId, voterIds: this.#voterIds }
        : { kind: "askFormed", clusterId },
    );
  }

  #onMessage(from: ReplicaKey, message: FormationMessage): void {
    switch (message.kind) {
      case "askPromise":
        this.#onAskPromise(from, message.voterIds);
        break;
      case "promised":
        this.#onPromised(from, message.founder);
        break;
      case "formed":
        this.#persist({
          kind: "formed",
          quorumId: message.quorumId,
          voters: message.voters.map(keyOf),
        });
        break;
      case "askFormed":
        // This node has no cluster to report yet. A voter that started after the founder has missed
        // the request for its promise, so the founder repeats it without waiting for the next tick.
        if (this.isFounder && this.missingIds.includes(from.nodeId)) this.#sendRequest(from.nodeId);
        break;
    }
  }

  #onAskPromise(founder: ReplicaKey, voterIds: readonly number[]): void {
    const { self } = this.#options;
    const isSameConfiguration =
      voterIds.length === this.#voterIds.length &&
      this.#voterIds.every((id, index) => id === voterIds[index]);
    const isValidFounder = founder.nodeId === this.#voterIds[0] && founder.nodeId !== self.nodeId;
    if (!isSameConfiguration || !isValidFounder || !this.#voterIds.includes(self.nodeId)) return;
    if (this.#state.kind === "promised") this.#sendPromise(founder.nodeId, this.#state.founder);
    else this.#persist({ kind: "promised", founder });
  }

  #onPromised(from: ReplicaKey, founder: ReplicaKey): void {
    if (!this.isFounder || !this.#otherIds.includes(from.nodeId)) return;
    // The promise may name a previous disk of this node, which may already have founded a cluster.
    if (!isSameReplica(founder, this.#options.self)) {
      this.#promisedToOldDiskIds.add(from.nodeId);
      return;
    }
    this.#promises.set(from.nodeId, from);
    this.#foundIfPromised();
  }

  #foundIfPromised(): void {
    if (this.missingIds.length > 0) return;
    const voters = [this.#options.self, ...this.#promises.values()]
      .map(keyOf)
      .sort((a, b) => a.nodeId - b.nodeId);
    this.#persist({ kind: "formed", quorumId: this.#options.self.directoryId, voters });
  }

  /** Requests a durable state change, unless one is already in flight: the first decision wins. */
  #persist(state: FormationState): void {
    if (this.#persisting !== null) return;
    this.#persisting = state;
    this.#effects.push({ kind: "persist", state });
  }

  /**
   * Announces the new state only now that it is durable. Otherwise a crash could lead to two
   * conflicting promises.
   */
  #onPersisted(): void {
    assert(this.#persisting !== null, "No formation state write is in flight");
    this.#state = this.#persisting;
    this.#persisting = null;
    switch (this.#state.kind) {
      case "empty":
        break;
      case "promised":
        this.#sendPromise(this.#state.founder.nodeId, this.#state.founder);
        break;
      case "formed": {
        const { clusterId } = this.#options;
        for (const to of this.#otherIds) this.#send(to, { clusterId, ...this.#state });
        this.#effects.push(this.#state);
        this.#isDone = true;
        break;
      }
    }
  }

  #sendPromise(to: number, founder: ReplicaKey): void {
    this.#send(to, { kind: "promised", clusterId: this.#options.clusterId, founder });
  }

  #send(to: number, message: FormationMessage): void {
    this.#effects.push({ kind: "send", to, message });
  }
}

function keyOf({ nodeId, directoryId }: ReplicaKey): ReplicaKey {
  return { nodeId, directoryId };
}

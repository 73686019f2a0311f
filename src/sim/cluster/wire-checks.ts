import { ZERO_UUID } from "../../base/ids.ts";
import type { Rpc, RpcService, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import { type Hello, checkHello } from "../../rpc/hello.ts";
import { type ReplicaKey, replicaKeyString } from "../../raft/core/voters.ts";
import { RAFT_SERVICE } from "../../raft/transport/peer-transport.ts";
import { decodeRaftMessage } from "../../raft/transport/raft-codec.ts";
import type { RaftMessage } from "../../raft/transport/transport.ts";
import type { CheckResult } from "../runtime/check-result.ts";
import type { ClusterNode, NodeProcess } from "./node.ts";
import { CLUSTER_ID } from "./plan.ts";
import type { VoterHistory } from "./voter-history.ts";

type Fetch = Extract<RaftMessage, { kind: "fetch" }>;
type Vote = Extract<RaftMessage, { kind: "vote" }>;

/**
 * Checks the Raft invariants on the messages between nodes, and on the sender's durable state at
 * the time of sending.
 */
export class WireChecks {
  readonly #result: CheckResult;
  readonly #voters: VoterHistory;
  /** See `ClusterWorld.corruptedNodes`. */
  readonly #corruptedNodes: ReadonlySet<number>;
  /** The replicas that have lost their quorum-state file, and must never vote again. */
  readonly #withoutVoteFile = new Set<string>();
  /** For each replica, the end of the committed records that it has reported as fsynced. */
  readonly #ackedOffsets = new Map<string, number>();
  /** The leader id of each epoch. */
  readonly #leaders = new Map<number, number>();
  /** The candidate that each replica voted for, keyed by "replica/epoch". */
  readonly #votes = new Map<string, number>();
  readonly #sentEpochs = new Map<string, { process: number; before: number; max: number }>();
  /** The voters that have granted a process a pre-vote since it last became a candidate. */
  readonly #preVotes = new WeakMap<NodeProcess, Set<number>>();
  /** For each process, when it last received a fetch from each node. */
  readonly lastFetchAtMs = new WeakMap<NodeProcess, Map<number, number>>();
  readonly #nowMs: () => number;

  constructor(
    result: CheckResult,
    voters: VoterHistory,
    corruptedNodes: ReadonlySet<number>,
    nowMs: () => number,
  ) {
    this.#result = result;
    this.#voters = voters;
    this.#corruptedNodes = corruptedNodes;
    this.#nowMs = nowMs;
  }

  watch(node: ClusterNode, rpc: Rpc): Rpc {
    const { process } = node;
    if (process === null) return rpc;
    const tap = (stream: RpcStream, to: () => number | null): RpcStream => ({
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      send: (message) => {
        const target = to();
        // Ignore messages that a process sends in the tick in which it is killed: they are never
        // delivered.
        if (node.process === process && target !== null) {
          this.#onSent(node, process, target, decodeRaftMessage(message));
        }
        stream.send(message);
      },
      end: () => stream.end(),
      destroy: () => stream.destroy(),
    });
    const service =
      (inner: RpcService): RpcService =>
      (opening) => {
        const admission = inner(opening);
        if (admission.kind !== "admitted") return admission;
        this.#recordDirectoryId(node, admission.response);
        const peer = this.#helloOf(opening.bytes)?.nodeId ?? null;
        return {
          ...admission,
          onStream: (stream) =>
            this.#tapListener(process, admission.onStream(tap(stream, () => peer)), () => peer),
        };
      };
    return {
      listen: (address, services) =>
        rpc.listen(
          address,
          new Map(
            [...services].map(([name, inner]) => [
              name,
              name === RAFT_SERVICE ? service(inner) : inner,
            ]),
          ),
        ),
      open: (address, name, opening, listener) => {
        if (name !== RAFT_SERVICE) return rpc.open(address, name, opening, listener);
        this.#recordDirectoryId(node, opening);
        const peer = (): number => Number(address.host.slice(1));
        return tap(
          rpc.open(address, name, opening, this.#tapListener(process, listener, peer)),
          peer,
        );
      },
    };
  }

  /**
   * Records that `source` regards `leaderId` as the leader of `epoch`, and checks that the epoch
   * has no other leader (invariant `election-safety`).
   */
  onLeader(source: string, leaderId: number, epoch: number): void {
    const known = this.#leaders.get(epoch) ?? leaderId;
    this.#result.check(
      "election-safety",
      known === leaderId,
      () =>
        `According to ${source}, node ${leaderId} leads epoch ${epoch}, but node ${known} already does`,
    );
    if (!this.#leaders.has(epoch)) this.#result.logEvent(`node ${leaderId} leads epoch ${epoch}`);
    this.#leaders.set(epoch, known);
  }

  get epochCount(): number {
    return this.#leaders.size;
  }

  /** Checks that a new leader has the votes of a majority of the voters in its log. */
  onElected(node: ClusterNode, epoch: number, voters: readonly ReplicaKey[]): void {
    this.onLeader(node.machine, node.id, epoch);
    const granted = voters.filter(
      (voter) =>
        voter.nodeId === node.id ||
        this.#votes.get(`${replicaKeyString(voter)}/${epoch}`) === node.id,
    );
    this.#result.check(
      "election-safety",
      granted.length > voters.length / 2,
      () => `Node ${node.id} leads epoch ${epoch} with ${granted.length} of ${voters.length} votes`,
    );
  }

  /** Records that the quorum-state file of a stopped node is missing or corrupt. */
  onVoteFileLost(node: ClusterNode): void {
    this.#withoutVoteFile.add(replicaKeyString(replicaOf(node)));
  }

  #tapListener(
    process: NodeProcess,
    listener: RpcStreamListener,
    from: () => number | null,
  ): RpcStreamListener {
    return {
      onOpen: (response) => listener.onOpen?.(response),
      onMessage: (message) => {
        const sender = from();
        if (sender !== null) this.#onReceived(process, sender, decodeRaftMessage(message));
        listener.onMessage(message);
      },
      onDrain: () => listener.onDrain?.(),
      onEnd: (end) => listener.onEnd(end),
    };
  }

  #helloOf(bytes: Buffer): Hello | null {
    const anonymous = { nodeId: -1, directoryId: ZERO_UUID, brokerEpoch: null, address: null };
    const result = checkHello(bytes, { ...anonymous, clusterId: CLUSTER_ID });
    return result.kind === "peer" ? result.hello : null;
  }

  #recordDirectoryId(node: ClusterNode, hello: Buffer): void {
    node.directoryId = this.#helloOf(hello)?.directoryId ?? node.directoryId;
  }

  #onReceived(process: NodeProcess, from: number, message: RaftMessage): void {
    if (message.kind === "fetch" || message.kind === "fetchSnapshot") {
      const fetchTimes = this.lastFetchAtMs.get(process) ?? new Map<number, number>();
      fetchTimes.set(from, this.#nowMs());
      this.lastFetchAtMs.set(process, fetchTimes);
    }
    if (message.kind === "voteResponse" && message.isPreVote && message.isGranted) {
      const granted = this.#preVotes.get(process) ?? new Set();
      this.#preVotes.set(process, granted.add(from));
    }
  }

  #onSent(node: ClusterNode, process: NodeProcess, to: number, message: RaftMessage): void {
    if (!("epoch" in message) || node.directoryId === null) return;
    const key = replicaKeyString(replicaOf(node));
    const { epoch } = message;
    const state = node.durableLog.state();
    const durable = state?.leaderEpoch ?? 0;
    this.#result.check(
      "epoch-monotonic",
      durable >= epoch || (state === null && this.#corruptedNodes.has(node.id)),
      () =>
        `Replica ${key} sent ${message.kind} in epoch ${epoch}, but its durable epoch is ${durable}`,
    );
    // Messages of one process may be reordered, so compare only with the epochs that earlier
    // processes sent.
    const sent = this.#sentEpochs.get(key) ?? { process: 0, before: 0, max: 0 };
    if (sent.process !== process.number) sent.before = sent.max;
    this.#result.check(
      "epoch-monotonic",
      epoch >= sent.before,
      () =>
        `Replica ${key} sent ${message.kind} in epoch ${epoch}, but used epoch ${sent.before} before it restarted`,
    );
    sent.process = process.number;
    sent.max = Math.max(sent.max, epoch);
    this.#sentEpochs.set(key, sent);
    this.#onRole(node, process, to, message);
  }

  #onRole(node: ClusterNode, process: NodeProcess, to: number, message: RaftMessage): void {
    const key = replicaKeyString(replicaOf(node));
    switch (message.kind) {
      case "beginQuorumEpoch":
        this.onLeader(`node ${node.id}`, node.id, message.epoch);
        this.#result.check(
          "observers-never-vote",
          this.#voters.wasEverVoter(replicaOf(node)),
          () => `Observer ${key} is the leader of epoch ${message.epoch}`,
        );
        break;
      case "fetch":
        this.#onFetchSent(node, key, message);
        break;
      case "vote":
        if (!message.isPreVote) this.#onCandidacy(node, process, message);
        break;
      case "voteResponse":
        if (!message.isPreVote && message.isGranted) {
          this.#onVote(node, { key, epoch: message.epoch, candidateId: to });
        }
        break;
      default:
        break;
    }
  }

  #onFetchSent(node: ClusterNode, key: string, { fetchOffset, highWatermark }: Fetch): void {
    // A controller that fetches would also vote, even if no election occurs before it catches up.
    if (node.options.isController) this.#checkHasState(key, "fetched", fetchOffset);
    const ackedOffset = Math.min(fetchOffset, highWatermark);
    this.#ackedOffsets.set(key, Math.max(ackedOffset, this.#ackedOffsets.get(key) ?? 0));
    const synced = node.durableLog.endOffset();
    this.#result.check(
      "majority-fsynced",
      synced >= fetchOffset || this.#corruptedNodes.has(node.id),
      () =>
        `Node ${node.id} fetched at offset ${fetchOffset}, but has fsynced only up to ${synced}`,
    );
  }

  #onCandidacy(node: ClusterNode, process: NodeProcess, { epoch }: Vote): void {
    const key = replicaKeyString(replicaOf(node));
    const vote = `${key}/${epoch}`;
    if (!this.#votes.has(vote)) {
      const granted = this.#preVotes.get(process)?.size ?? 0;
      const needed = Math.floor((process.raft?.quorum.voters.length ?? 0) / 2);
      this.#result.check(
        "pre-vote-and-check-quorum",
        granted >= needed,
        () =>
          `Replica ${key} became a candidate in epoch ${epoch} with only ${granted} pre-votes from other voters`,
      );
      this.#preVotes.delete(process);
      this.#result.logEvent(`node ${node.id} becomes a candidate in epoch ${epoch}`);
    }
    this.#onVote(node, { key, epoch, candidateId: node.id });
  }

  #onVote(
    node: ClusterNode,
    vote: { readonly key: string; readonly epoch: number; readonly candidateId: number },
  ): void {
    const { key, epoch, candidateId } = vote;
    this.#result.check(
      "observers-never-vote",
      this.#voters.wasEverVoter(replicaOf(node)),
      () => `Observer ${key} voted in epoch ${epoch}`,
    );
    this.#checkHasState(key, "voted", node.process?.raft?.nextOffset ?? 0);
    const name = `${key}/${epoch}`;
    const first = this.#votes.get(name) ?? candidateId;
    this.#result.check(
      "vote-persisted",
      first === candidateId,
      () => `Vote ${name} (replica/epoch) was granted to both ${first} and ${candidateId}`,
    );
    this.#votes.set(name, first);
    const state = node.durableLog.state();
    const isDurable = (state?.leaderEpoch ?? 0) > epoch || state?.voted?.nodeId === candidateId;
    this.#result.check(
      "vote-persisted",
      isDurable || (state === null && this.#corruptedNodes.has(node.id)),
      () => `Vote ${name} (replica/epoch) was sent before it was durable`,
    );
  }

  /** Checks that a replica has lost neither its votes nor committed records. */
  #checkHasState(key: string, action: string, endOffset: number): void {
    this.#result.check(
      "no-vote-without-state",
      !this.#withoutVoteFile.has(key),
      () => `Replica ${key} ${action} although it has lost its quorum-state file`,
    );
    const ackedOffset = this.#ackedOffsets.get(key) ?? 0;
    this.#result.check(
      "no-vote-without-state",
      endOffset >= ackedOffset,
      () =>
        `Replica ${key} ${action} with a log that ends at offset ${endOffset}, but had acknowledged ${ackedOffset}`,
    );
  }
}

function replicaOf({ id, directoryId }: ClusterNode): ReplicaKey {
  return { nodeId: id, directoryId: directoryId ?? ZERO_UUID };
}

import { type Uuid, uuidFromBytes, uuidToBytes, ZERO_UUID } from "../../../src/base/ids.ts";
import { type Random, randomBelow } from "../../../src/base/random.ts";
import { type Api, APIS } from "../../../src/protocol/apis.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import { planMessage, type TypePlan } from "../../../src/protocol/codec/plan.ts";
import { buildBatch } from "../../../src/protocol/records/batch-builder.ts";
import type { FetchOutcome } from "../../../src/raft/core/messages.ts";
import type { ReplicaKey } from "../../../src/raft/core/voters.ts";
import { votersBatch } from "../../../src/raft/log/control-records.ts";
import type { QuorumDescription } from "../../../src/raft/raft-client.ts";
import { RAFT_SERVICE } from "../../../src/raft/transport/peer-transport.ts";
import { encodeRaftMessage } from "../../../src/raft/transport/raft-codec.ts";
import type { RaftMessage } from "../../../src/raft/transport/transport.ts";
import {
  encodeMissingBatchesRequest,
  MISSING_BATCHES_SERVICE,
} from "../../../src/replica/missing-batches.ts";
import {
  encodeHighWatermarksRequest,
  HIGH_WATERMARKS_SERVICE,
} from "../../../src/replica/partition/high-watermarks-rpc.ts";
import { encodeLogEndsRequest, LOG_ENDS_SERVICE } from "../../../src/replica/partition/log-ends.ts";
import {
  encodeFollowerMessage,
  REPLICATION_SERVICE,
} from "../../../src/replica/stream/replication-codec.ts";
import { encodeHello } from "../../../src/rpc/hello.ts";
import { CONTROLLER_COMMANDS } from "../../../src/server/controller/apis.ts";
import type { MetadataImage } from "../../../src/server/metadata/image.ts";
import { CONTROL_SERVICE, encodeControlRequest } from "../../../src/server/peers/control-codec.ts";
import { ProbeRequest } from "../../../src/server/peers/control.generated.ts";
import { INDIRECT_PROBE_SERVICE } from "../../../src/server/peers/reachability.ts";
import { SHARE_APIS, SHARES_SERVICE } from "../../../src/server/peers/share-calls.ts";
import { TRANSACTIONS_SERVICE } from "../../../src/server/peers/transaction-calls.ts";
import { Calls } from "../../../src/server/peers/calls.generated.ts";
import { CLUSTER_ID, PEER_PORT } from "../../../src/sim/cluster/plan.ts";
import { pick } from "./mutate.ts";

const EXTREME_INT32 = [2 ** 31 - 2, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1];
const STRINGS = ["", "orders", "n1", "a\0b", "min.insync.replicas", "1", "metadata.version"];

/**
 * Generates well-formed messages for the services on the controller port. Values are mostly close to
 * the target's real state, so that they pass the first checks, and otherwise extreme.
 */
export class PeerMessages {
  readonly #random: Random;
  readonly #quorum: QuorumDescription;
  readonly #image: MetadataImage;

  constructor(random: Random, quorum: QuorumDescription, image: MetadataImage) {
    this.#random = random;
    this.#quorum = quorum;
    this.#image = image;
  }

  /** Returns the first message of a stream. One in ten has a random byte changed. */
  for(service: string): Buffer {
    const bytes = this.#encoded(service);
    if (bytes.length > 0 && this.#below(10) === 0)
      bytes[this.#below(bytes.length)] = this.#below(256);
    return bytes;
  }

  #encoded(service: string): Buffer {
    const partition = { topicId: this.#topicId(), partitionIndex: this.#near(0) };
    switch (service) {
      case RAFT_SERVICE:
        return encodeRaftMessage(this.#raftMessage());
      case CONTROL_SERVICE:
        return this.#controlRequest();
      case INDIRECT_PROBE_SERVICE:
        return this.#probeRequest();
      case TRANSACTIONS_SERVICE:
        return this.#calls(
          pick<Api>(this.#random, [APIS.addPartitionsToTxn, APIS.writeTxnMarkers]),
        );
      case SHARES_SERVICE:
        return this.#calls({ ...pick(this.#random, Object.values(SHARE_APIS)), maxVersion: 0 });
      case REPLICATION_SERVICE:
        return this.#followerMessage(partition);
      case LOG_ENDS_SERVICE:
        return encodeLogEndsRequest([partition]);
      case HIGH_WATERMARKS_SERVICE:
        return encodeHighWatermarksRequest([partition]);
      case MISSING_BATCHES_SERVICE: {
        const anchor = { offset: this.#offset(0), leaderEpoch: this.#near(0) };
        const offset = this.#offset(0);
        const range = { offset, endOffset: this.#offset(1), anchor };
        return encodeMissingBatchesRequest({ ...partition, offset, range });
      }
      default:
        throw new Error(`No message generator for the service ${service}`);
    }
  }

  #raftMessage(): RaftMessage {
    const { leaderEpoch, endOffset, voters } = this.#quorum;
    const epoch = this.#near(leaderEpoch);
    const lastEpoch = this.#near(leaderEpoch);
    const offset = this.#offset(endOffset);
    const voter = pick(this.#random, voters);
    const leaderId = pick(this.#random, [null, this.#near(2)]);
    const isPreVote = this.#below(2) === 0;
    const id = { endOffset: this.#offset(endOffset), epoch: lastEpoch };
    const position = this.#offset(0);
    const highWatermark = this.#offset(endOffset);
    const fetch = { epoch, fetchOffset: offset, lastFetchedEpoch: lastEpoch, highWatermark };
    const clusterId = CLUSTER_ID;
    return pick<RaftMessage>(this.#random, [
      { kind: "vote", epoch, isPreVote, voter, lastEpoch, endOffset: offset },
      { kind: "voteResponse", epoch, leaderId, isPreVote, isGranted: this.#below(2) === 0 },
      { kind: "beginQuorumEpoch", epoch },
      { kind: "endQuorumEpoch", epoch, preferredSuccessors: this.#voters() },
      { kind: "rejection", epoch, leaderId },
      { kind: "fetch", ...fetch },
      ...this.#outcomes(offset).map(
        (outcome) => ({ kind: "fetchResponse", ...fetch, outcome }) as const,
      ),
      { kind: "fetchSnapshot", epoch, id, position },
      { kind: "snapshotChunk", epoch, id, position, sizeBytes: 9, bytes: this.#random.bytes(9) },
      { kind: "snapshotGone", epoch, id },
      { kind: "askPromise", clusterId, voterIds: this.#voters().map(({ nodeId }) => nodeId) },
      { kind: "promised", clusterId, founder: voter },
      { kind: "askFormed", clusterId },
      { kind: "formed", clusterId, quorumId: ZERO_UUID, voters: this.#voters() },
    ]);
  }

  /** Returns one fetch outcome of each kind. The batch has a valid checksum but an invalid record. */
  #outcomes(baseOffset: number): FetchOutcome[] {
    const { endOffset } = this.#quorum;
    const leaderEpoch = Math.min(this.#near(this.#quorum.leaderEpoch), 2 ** 31 - 1);
    const start = Math.min(baseOffset, 2 ** 40);
    const value = pick(this.#random, [null, this.#random.bytes(5)]);
    const isControl = this.#below(2) === 0;
    const bytes = pick(this.#random, [
      buildBatch({ records: [{ key: null, value }], isControl, leaderEpoch, timestampMs: 0 }),
      votersBatch({ voters: [], baseOffset: start, leaderEpoch }, 0),
    ]);
    bytes.writeBigInt64BE(BigInt(start));
    return [
      {
        kind: "records",
        batches: [{ baseOffset: start, endOffset: start + 1, leaderEpoch, bytes }],
      },
      { kind: "diverging", epoch: leaderEpoch, endOffset: this.#offset(endOffset) },
      { kind: "snapshot", id: { endOffset: this.#offset(endOffset), epoch: leaderEpoch } },
    ];
  }

  #followerMessage(partition: { readonly topicId: Uuid; readonly partitionIndex: number }): Buffer {
    const session = { slot: this.#near(0), session: this.#offset(1) };
    const position = {
      leaderEpoch: this.#near(0),
      fetchOffset: this.#offset(0),
      lastFetchedEpoch: this.#near(0),
      logStartOffset: this.#offset(0),
      directory: this.#near(0),
    };
    const progress = {
      receivedOffset: this.#offset(0),
      safeOffset: this.#offset(0),
      logStartOffset: this.#offset(0),
    };
    return encodeFollowerMessage({
      fullSlots: this.#below(8) === 0 ? [session.slot] : [],
      droppedSlots: this.#below(8) === 0 ? [session.slot] : [],
      fetchPositions: [{ ...session, ...partition, ...position }],
      progress: [{ ...session, ...progress }],
      consumedBytes: this.#offset(0),
    });
  }

  #controlRequest(): Buffer {
    const { api } = pick(this.#random, CONTROLLER_COMMANDS);
    const request = this.#value(planMessage(api.request, api.maxVersion, "shipped"));
    // The value follows the request's schema, which TypeScript cannot see.
    const body = codecFor(api.request, api.maxVersion).encode(request as never);
    const apiVersion = this.#near(api.maxVersion);
    const brokerEpoch = this.#brokerEpoch();
    return encodeControlRequest({
      correlationId: 1,
      apiKey: api.key,
      apiVersion,
      body,
      brokerEpoch,
    });
  }

  #probeRequest(): Buffer {
    const address = { host: pick(this.#random, STRINGS), port: this.#near(PEER_PORT) };
    const hello = encodeHello({
      nodeId: this.#near(4),
      directoryId: ZERO_UUID,
      clusterId: CLUSTER_ID,
      brokerEpoch: this.#brokerEpoch(),
      address,
    });
    return ProbeRequest.encode({ hello });
  }

  #calls(api: Pick<Api, "key" | "request" | "maxVersion">): Buffer {
    const request = this.#value(planMessage(api.request, api.maxVersion, "shipped"));
    // The value follows the request's schema, which TypeScript cannot see.
    const body = codecFor(api.request, api.maxVersion).encode(request as never);
    const apiVersion = this.#near(api.maxVersion);
    const topicIds = Array.from({ length: this.#below(3) }, () => uuidToBytes(this.#topicId()));
    return Calls.encode({
      calls: [{ correlationId: 1, apiKey: api.key, apiVersion, body, topicIds }],
    });
  }

  #value(type: TypePlan): unknown {
    const random = this.#random;
    switch (type.kind) {
      case "struct": {
        const fields = [...type.ordinary, ...type.tagged];
        return Object.fromEntries(fields.map((field) => [field.name, this.#value(field.type)]));
      }
      case "array":
        return Array.from({ length: pick(random, [0, 1, 1, 2]) }, () => this.#value(type.element));
      case "bool":
        return this.#below(2) === 0;
      case "int8":
      case "int16":
        return pick(random, [-1, 0, 1, 2, 4, 30, 127]);
      case "int32":
        return pick(random, [-(2 ** 31), -1, 0, 0, 1, 2, 3, 99, 2 ** 31 - 1]);
      case "int64":
        return pick(random, [-1, this.#brokerEpoch(), this.#brokerEpoch(), 2 ** 53 - 1]);
      case "uuid":
        return pick(random, [this.#topicId(), pick(random, this.#quorum.voters).directoryId]);
      case "string":
        return pick(random, STRINGS);
      case "bytes":
        return random.bytes(pick(random, [0, 32, 64]));
      default:
        return this.#below(3);
    }
  }

  #voters(): ReplicaKey[] {
    return Array.from({ length: this.#below(4) }, () => pick(this.#random, this.#quorum.voters));
  }

  #topicId(): Uuid {
    const known = [...this.#image.topicsById.keys()];
    const others = [ZERO_UUID, uuidFromBytes(this.#random.bytes(16))];
    return pick(this.#random, [...known, ...known, ...known, ...others]);
  }

  #brokerEpoch(): number {
    const epochs = [...this.#image.brokers.values()].map(({ brokerEpoch }) => brokerEpoch);
    return pick(this.#random, [0, ...epochs]);
  }

  /** Returns a uint32 that is usually `value` or next to it. */
  #near(value: number): number {
    if (this.#below(10) === 0) return pick(this.#random, [0, ...EXTREME_INT32]);
    return Math.max(0, value + pick(this.#random, [-1, 0, 0, 0, 0, 0, 1]));
  }

  #offset(value: number): number {
    return this.#below(20) === 0 ? Number.MAX_SAFE_INTEGER : this.#near(value);
  }

  #below(bound: number): number {
    return randomBelow(this.#random, bound);
  }
}

// Generated from raft.proto by `npm run generate`. Do not edit.
import { codecFactory } from "../../rpc/protobuf.ts";

export interface RaftMessage { readonly vote?: Vote | null; readonly voteResponse?: VoteResponse | null; readonly beginQuorumEpoch?: BeginQuorumEpoch | null; readonly endQuorumEpoch?: EndQuorumEpoch | null; readonly fetch?: Fetch | null; readonly fetchResponse?: FetchResponse | null; readonly rejection?: Rejection | null; readonly promiseRequest?: PromiseRequest | null; readonly promiseResponse?: PromiseResponse | null; readonly formedRequest?: FormedRequest | null; readonly formedResponse?: FormedResponse | null; readonly fetchSnapshot?: FetchSnapshot | null; readonly snapshotChunk?: SnapshotChunk | null; readonly snapshotNotFound?: SnapshotNotFound | null; }
export interface ReplicaKey { readonly nodeId: number; readonly directoryId: Buffer; }
export interface Vote { readonly epoch: number; readonly isPreVote: boolean; readonly voter: ReplicaKey | null; readonly lastEpoch: number; readonly endOffset: number; }
export interface VoteResponse { readonly epoch: number; readonly leaderId?: number | null; readonly isPreVote: boolean; readonly isGranted: boolean; }
export interface BeginQuorumEpoch { readonly epoch: number; }
export interface EndQuorumEpoch { readonly epoch: number; readonly preferredSuccessors: readonly ReplicaKey[]; }
export interface Fetch { readonly epoch: number; readonly fetchOffset: number; readonly lastFetchedEpoch: number; readonly highWatermark: number; }
export interface FetchResponse { readonly epoch: number; readonly fetchOffset: number; readonly lastFetchedEpoch: number; readonly highWatermark: number; readonly records?: Records | null; readonly diverging?: Diverging | null; readonly snapshot?: SnapshotId | null; }
export interface Records { readonly batches: readonly Batch[]; }
export interface Batch { readonly baseOffset: number; readonly endOffset: number; readonly leaderEpoch: number; readonly bytes: Buffer; }
export interface Diverging { readonly epoch: number; readonly endOffset: number; }
export interface SnapshotId { readonly endOffset: number; readonly epoch: number; }
export interface FetchSnapshot { readonly epoch: number; readonly id: SnapshotId | null; readonly position: number; }
export interface SnapshotChunk { readonly epoch: number; readonly id: SnapshotId | null; readonly position: number; readonly sizeBytes: number; readonly bytes: Buffer; }
export interface SnapshotNotFound { readonly epoch: number; readonly id: SnapshotId | null; }
export interface Rejection { readonly epoch: number; readonly leaderId?: number | null; }
export interface PromiseRequest { readonly clusterId: string; readonly voterIds: readonly number[]; }
export interface PromiseResponse { readonly clusterId: string; readonly founder: ReplicaKey | null; }
export interface FormedRequest { readonly clusterId: string; }
export interface FormedResponse { readonly clusterId: string; readonly voters: readonly ReplicaKey[]; readonly quorumId: Buffer; }

const codec = codecFactory({ nested: {
  RaftMessage: {"oneofs":{"kind":{"oneof":["vote","voteResponse","beginQuorumEpoch","endQuorumEpoch","fetch","fetchResponse","rejection","promiseRequest","promiseResponse","formedRequest","formedResponse","fetchSnapshot","snapshotChunk","snapshotNotFound"]}},"fields":{"vote":{"type":"Vote","id":1},"voteResponse":{"type":"VoteResponse","id":2},"beginQuorumEpoch":{"type":"BeginQuorumEpoch","id":3},"endQuorumEpoch":{"type":"EndQuorumEpoch","id":4},"fetch":{"type":"Fetch","id":5},"fetchResponse":{"type":"FetchResponse","id":6},"rejection":{"type":"Rejection","id":7},"promiseRequest":{"type":"PromiseRequest","id":8},"promiseResponse":{"type":"PromiseResponse","id":9},"formedRequest":{"type":"FormedRequest","id":10},"formedResponse":{"type":"FormedResponse","id":11},"fetchSnapshot":{"type":"FetchSnapshot","id":12},"snapshotChunk":{"type":"SnapshotChunk","id":13},"snapshotNotFound":{"type":"SnapshotNotFound","id":14}}},
  ReplicaKey: {"fields":{"nodeId":{"type":"uint32","id":1},"directoryId":{"type":"bytes","id":2}}},
  Vote: {"fields":{"epoch":{"type":"uint32","id":1},"isPreVote":{"type":"bool","id":2},"voter":{"type":"ReplicaKey","id":3},"lastEpoch":{"type":"uint32","id":4},"endOffset":{"type":"uint64","id":5}}},
  VoteResponse: {"oneofs":{"_leaderId":{"oneof":["leaderId"]}},"fields":{"epoch":{"type":"uint32","id":1},"leaderId":{"type":"uint32","id":2,"options":{"proto3_optional":true}},"isPreVote":{"type":"bool","id":3},"isGranted":{"type":"bool","id":4}}},
  BeginQuorumEpoch: {"fields":{"epoch":{"type":"uint32","id":1}}},
  EndQuorumEpoch: {"fields":{"epoch":{"type":"uint32","id":1},"preferredSuccessors":{"rule":"repeated","type":"ReplicaKey","id":2}}},
  Fetch: {"fields":{"epoch":{"type":"uint32","id":1},"fetchOffset":{"type":"uint64","id":2},"lastFetchedEpoch":{"type":"uint32","id":3},"highWatermark":{"type":"uint64","id":4}}},
  FetchResponse: {"oneofs":{"outcome":{"oneof":["records","diverging","snapshot"]}},"fields":{"epoch":{"type":"uint32","id":1},"fetchOffset":{"type":"uint64","id":2},"lastFetchedEpoch":{"type":"uint32","id":3},"highWatermark":{"type":"uint64","id":4},"records":{"type":"Records","id":5},"diverging":{"type":"Diverging","id":6},"snapshot":{"type":"SnapshotId","id":7}}},
  Records: {"fields":{"batches":{"rule":"repeated","type":"Batch","id":1}}},
  Batch: {"fields":{"baseOffset":{"type":"uint64","id":1},"endOffset":{"type":"uint64","id":2},"leaderEpoch":{"type":"uint32","id":3},"bytes":{"type":"bytes","id":4}}},
  Diverging: {"fields":{"epoch":{"type":"uint32","id":1},"endOffset":{"type":"uint64","id":2}}},
  SnapshotId: {"fields":{"endOffset":{"type":"uint64","id":1},"epoch":{"type":"uint32","id":2}}},
  FetchSnapshot: {"fields":{"epoch":{"type":"uint32","id":1},"id":{"type":"SnapshotId","id":2},"position":{"type":"uint64","id":3}}},
  SnapshotChunk: {"fields":{"epoch":{"type":"uint32","id":1},"id":{"type":"SnapshotId","id":2},"position":{"type":"uint64","id":3},"sizeBytes":{"type":"uint64","id":4},"bytes":{"type":"bytes","id":5}}},
  SnapshotNotFound: {"fields":{"epoch":{"type":"uint32","id":1},"id":{"type":"SnapshotId","id":2}}},
  Rejection: {"oneofs":{"_leaderId":{"oneof":["leaderId"]}},"fields":{"epoch":{"type":"uint32","id":1},"leaderId":{"type":"uint32","id":2,"options":{"proto3_optional":true}}}},
  PromiseRequest: {"fields":{"clusterId":{"type":"string","id":1},"voterIds":{"rule":"repeated","type":"uint32","id":2}}},
  PromiseResponse: {"fields":{"clusterId":{"type":"string","id":1},"founder":{"type":"ReplicaKey","id":2}}},
  FormedRequest: {"fields":{"clusterId":{"type":"string","id":1}}},
  FormedResponse: {"fields":{"clusterId":{"type":"string","id":1},"voters":{"rule":"repeated","type":"ReplicaKey","id":2},"quorumId":{"type":"bytes","id":3}}},
} });

export const RaftMessage = codec<RaftMessage>("RaftMessage");

import { expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import {
  checkQuorumState,
  formatQuorumState,
  parseQuorumState,
} from "../../../../src/raft/log/quorum-state.ts";

const PATH = "/data/__cluster_metadata-0/quorum-state";
const STATE = {
  leaderEpoch: 7,
  leaderId: null,
  voted: { nodeId: 2, directoryId: "16vgQzBVSVWplYip5-1enQ" as Uuid },
  hasOthers: true,
} as const;

test("detects every bit flip, even in the name of the checksum field (no-vote-without-state)", () => {
  const bytes = Buffer.from(formatQuorumState(STATE));
  expect(parseQuorumState(bytes.toString(), PATH)).toEqual(STATE);
  for (let bit = 0; bit < bytes.length * 8; bit += 1) {
    const corrupt = Buffer.from(bytes);
    corrupt[bit >> 3]! ^= 1 << (bit & 7);
    expect(() => parseQuorumState(corrupt.toString(), PATH), `bit ${bit}`).toThrow("is corrupt");
  }
});

test("reads Kafka's own files, which have no checksum", () => {
  const first =
    '{"clusterId":"","leaderId":1,"leaderEpoch":3,"votedId":-1,"appliedOffset":0,' +
    '"currentVoters":[{"voterId":1}],"data_version":0}';
  const state = { leaderEpoch: 3, leaderId: 1, voted: null, hasOthers: false };
  expect(parseQuorumState(first, PATH)).toEqual(state);
  const second =
    '{"leaderId":-1,"leaderEpoch":3,"votedId":2,"votedDirectoryId":"16vgQzBVSVWplYip5-1enQ","data_version":1}';
  expect(parseQuorumState(second, PATH)).toEqual({ ...state, leaderId: null, voted: STATE.voted });
});

test("recognizes a larger quorum by the voter list in Kafka's version 0 file", () => {
  const text =
    '{"clusterId":"","leaderId":1,"leaderEpoch":3,"votedId":-1,"appliedOffset":0,' +
    '"currentVoters":[{"voterId":1},{"voterId":2},{"voterId":3}],"data_version":0}';
  expect(parseQuorumState(text, PATH).hasOthers).toBe(true);
});

test("rejects a member of a larger quorum that is started alone, whichever node was the leader", () => {
  const owner = { directory: "/data", isEmpty: false, isSingleNode: true, logger: SILENT_LOGGER };
  const self = { nodeId: 1, directoryId: STATE.voted.directoryId };
  for (const leaderId of [1, 2]) {
    expect(() => {
      checkQuorumState({ ...STATE, leaderId }, { ...owner, self });
    }).toThrow("Set controller.quorum.voters");
  }
});

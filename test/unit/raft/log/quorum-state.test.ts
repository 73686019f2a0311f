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

test("any bit of the file that is another is damage, also in the name of the checksum (K18)", () => {
  const bytes = Buffer.from(formatQuorumState(STATE));
  expect(parseQuorumState(bytes.toString(), PATH)).toEqual(STATE);
  for (let bit = 0; bit < bytes.length * 8; bit += 1) {
    const damaged = Buffer.from(bytes);
    damaged[bit >> 3]! ^= 1 << (bit & 7);
    expect(() => parseQuorumState(damaged.toString(), PATH), `bit ${bit}`).toThrow("is damaged");
  }
});

test("Kafka's own files are read: they have no checksum", () => {
  const first =
    '{"clusterId":"","leaderId":1,"leaderEpoch":3,"votedId":-1,"appliedOffset":0,' +
    '"currentVoters":[{"voterId":1}],"data_version":0}';
  const state = { leaderEpoch: 3, leaderId: 1, voted: null, hasOthers: false };
  expect(parseQuorumState(first, PATH)).toEqual(state);
  const second =
    '{"leaderId":-1,"leaderEpoch":3,"votedId":2,"votedDirectoryId":"16vgQzBVSVWplYip5-1enQ","data_version":1}';
  expect(parseQuorumState(second, PATH)).toEqual({ ...state, leaderId: null, voted: STATE.voted });
});

test("a node of several that is started alone is told of the others, whoever led them", () => {
  const owner = { directory: "/data", isEmpty: false, isSingleNode: true, logger: SILENT_LOGGER };
  const self = { nodeId: 1, directoryId: STATE.voted.directoryId };
  for (const leaderId of [1, 2]) {
    expect(() => {
      checkQuorumState({ ...STATE, leaderId }, { ...owner, self });
    }).toThrow("set controller.quorum.voters");
  }
});

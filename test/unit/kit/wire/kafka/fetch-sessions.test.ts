import { expect, test } from "vitest";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { codecFor } from "../../../../../src/protocol/codec/codec.ts";
import {
  FetchSessionMirror,
  MAX_SESSIONS,
} from "../../../../../src/kit/wire/kafka/fetch-sessions.ts";

const requests = codecFor(APIS.fetch.request, 12);
const responses = codecFor(APIS.fetch.response, 12);

function request(
  sessionId: number,
  sessionEpoch: number,
  offsets: number[][] = [],
  forgotten: number[] = [],
) {
  const partitions = offsets.map(([partition = 0, fetchOffset = 0]) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: 1,
  }));
  const lists = {
    topics: [{ topic: "t", partitions }],
    forgottenTopicsData: [{ topic: "t", partitions: forgotten }],
  };
  return requests.decode(
    requests.encode({ maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, ...lists }),
  );
}

function response(sessionId: number, errorCode = 0) {
  return responses.decode(responses.encode({ sessionId, errorCode, responses: [] }));
}

test("follows the positions that the broker has accepted, until the session closes", () => {
  const mirror = new FetchSessionMirror();
  mirror.update(
    request(0, 0, [
      [0, 10],
      [1, 20],
      [2, 30],
    ]),
    response(7),
  );
  mirror.update(request(7, 1, [[1, 21]], [2]), response(7));
  mirror.update(request(7, 9, [[0, 99]]), response(0, 71));
  expect(mirror.targetsOf(request(7, 2)).map(({ fetchOffset }) => fetchOffset)).toEqual([10, 21]);
  mirror.update(request(7, -1), response(0));
  expect(mirror.knows(request(7, 2))).toBe(false);
});

test("forgets the least recently used session beyond its limit", () => {
  const mirror = new FetchSessionMirror();
  for (let id = 1; id <= MAX_SESSIONS; id += 1) mirror.update(request(0, 0), response(id));
  mirror.update(request(1, 1), response(1));
  mirror.update(request(0, 0), response(MAX_SESSIONS + 1));
  expect([1, 2, 3].map((id) => mirror.knows(request(id, 2)))).toEqual([true, false, true]);
});

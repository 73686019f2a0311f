import { expect, test } from "vitest";
import { APIS } from "../../../../../src/protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../../../src/protocol/errors/kafka-error.ts";
import { DESCRIBERS } from "../../../../../src/intercept/ledger/requests.ts";
import type { CallContext } from "../../../../../src/intercept/call.ts";
import { newFetchSessions } from "../../support/fetch-sessions.ts";

test.each([
  ["deleteRecords", "TOPIC_AUTHORIZATION_FAILED"],
  ["offsetCommit", "GROUP_AUTHORIZATION_FAILED"],
  ["endTxn", "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"],
] as const)(
  "the ledger records that %s may have taken effect after a timeout, but not after %s",
  (api, denial) => {
    const hasEffect = (error: ErrorName): boolean => {
      const result = { errorCode: errorCode(error) };
      const partitions = [{ partitionIndex: 0, offset: 5, committedOffset: 5, ...result }];
      const message = { producerId: 1, topics: [{ name: "orders", partitions }], ...result };
      const lookups = {
        topics: { topicByName: () => undefined, topicById: () => undefined },
        fetchSessions: newFetchSessions(),
      };
      // These describers read nothing of the context.
      const event = DESCRIBERS.get(APIS[api])!(message, lookups, {} as CallContext)(message);
      return event !== null && (!("partitions" in event) || event.partitions.length > 0);
    };
    expect([hasEffect("REQUEST_TIMED_OUT"), hasEffect(denial)]).toEqual([true, false]);
  },
);

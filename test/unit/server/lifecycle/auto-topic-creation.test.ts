import { describe, expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { ErrorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { AutoTopicCreation } from "../../../../src/server/lifecycle/auto-topic-creation.ts";
import { type ApiError, apiError } from "../../../../src/server/controller/core/controller.ts";
import { drained, ManualClock } from "../../../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-logger.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";

test.each<[ErrorName, ErrorName, boolean]>([
  ["INVALID_REPLICATION_FACTOR", "UNKNOWN_TOPIC_OR_PARTITION", true],
  ["NOT_CONTROLLER", "UNKNOWN_TOPIC_OR_PARTITION", true],
  ["KAFKA_STORAGE_ERROR", "UNKNOWN_TOPIC_OR_PARTITION", true],
  ["REQUEST_TIMED_OUT", "LEADER_NOT_AVAILABLE", false],
  ["TOPIC_ALREADY_EXISTS", "LEADER_NOT_AVAILABLE", false],
  ["INVALID_TOPIC_EXCEPTION", "INVALID_TOPIC_EXCEPTION", false],
])("reports the creation error %s to clients as %s", async (error, clientError, isLogged) => {
  const logger = new RecordingLogger();
  const creation = new AutoTopicCreation({
    topics: { ensureTopics: () => Promise.resolve(new Map([["x", apiError(error)]])) },
    clock: new ManualClock(),
    logger,
  });
  expect([...(await creation.create(["x"], UNRESTRICTED))]).toEqual([["x", clientError]]);
  expect(logger.lines.map(({ fields }) => fields)).toEqual(isLogged ? [{ topic: "x", error }] : []);
});

describe("a slow topic creation", () => {
  /**
   * Sets up creations that finish only when the test calls a finisher. `requests` records the
   * controller calls.
   */
  function slowCreation() {
    const clock = new ManualClock();
    const requests: (readonly string[])[] = [];
    const finishers: (() => void)[] = [];
    const ensureTopics = (names: readonly string[]) => {
      requests.push(names);
      return new Promise<ReadonlyMap<string, ApiError>>((resolve) => {
        finishers.push(() => resolve(new Map()));
      });
    };
    const creation = new AutoTopicCreation({
      topics: { ensureTopics },
      clock,
      logger: SILENT_LOGGER,
    });
    return { clock, asked: requests, finishers, creation };
  }

  test("delays clients for at most one second, and is requested only once", async () => {
    const { clock, asked: requests, finishers, creation } = slowCreation();
    const first = creation.create(["x"], UNRESTRICTED);
    await clock.advance(1_000);
    expect([...(await first)]).toEqual([["x", "LEADER_NOT_AVAILABLE"]]);
    expect([...(await creation.create(["x"], UNRESTRICTED))]).toEqual([
      ["x", "LEADER_NOT_AVAILABLE"],
    ]);
    expect(requests).toEqual([["x"]]);
    finishers[0]!();
    await drained();
    // The topic has been deleted since, so it is created again.
    const again = creation.create(["x"], UNRESTRICTED);
    finishers[1]!();
    expect([...(await again)]).toEqual([]);
    expect(clock.pendingCount).toBe(0);
  });

  test("counts towards a limit of 1000 creations in flight", async () => {
    const { clock, asked: requests, creation } = slowCreation();
    const names = Array.from({ length: 1_001 }, (_, index) => `t${index}`);
    const first = creation.create(names, UNRESTRICTED);
    await clock.advance(1_000);
    expect((await first).size).toBe(1_000);
    expect([...(await creation.create(["t1000"], UNRESTRICTED))]).toEqual([]);
    expect(requests).toEqual([names.slice(0, 1_000)]);
  });
});

import { expect, test } from "vitest";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import type { KeyValue } from "../../../../src/server/coordinator/core.ts";
import { Timeline } from "../../../../src/server/coordinator/timeline.ts";
import { GroupCore } from "../../../../src/server/group/core.ts";
import type { GroupCommand } from "../../../../src/server/group/shard/commands.ts";
import { partitionKey } from "../../../../src/server/group/shard/partition-keys.ts";
import type { StateOperation } from "../../../../src/server/group/shard/share-group.ts";
import type { GroupsState } from "../../../../src/server/group/shard/state.ts";
import { TopicCatalog } from "../../../../src/server/group/shard/topic-catalog.ts";
import { fc } from "../../../support/fast-check.ts";
import { OPTIONS } from "../coordinator/support/group-world.ts";
import { ConsumerWorld, idOf } from "./support/consumer-world.ts";

const groupId = "group";
const SUBSCRIPTIONS = [["topic"], ["other"], ["topic", "other"]];

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom(
      "join",
      "beat",
      "beat",
      "leave",
      "leave",
      "leave",
      "settle",
      "settle",
      "settle",
      "alter",
      "deleteOffsets",
      "deleteGroup",
      "grow",
      "forget",
      "failOver",
    ),
    memberId: fc.constantFrom("a", "b"),
    variant: fc.nat(5),
    elapsedMs: fc.constantFrom(0, 1_000, 30_000),
    isRejected: fc.constantFrom(false, false, false, false, true),
  }),
  { minLength: 30, maxLength: 120, size: "max" },
);
type Step = (typeof steps extends fc.Arbitrary<infer T> ? T : never)[0];

/** Drives GroupCore with the commands of one share group, and keeps its log. */
class Driver {
  readonly cluster = new ConsumerWorld();
  readonly core = new GroupCore(OPTIONS, new TopicCatalog(() => this.cluster.image));
  timeline = new Timeline();
  state = this.core.createState(this.timeline);
  readonly log: KeyValue[] = [];
  #operations: StateOperation[] = [];
  #lastStateEpoch = 0;
  #partitionCount = 1;
  #nowMs = 1_700_000_000_000;

  constructor() {
    this.cluster.setTopics({ topic: 1, other: 2 });
  }

  run(step: Step): void {
    this.#nowMs += step.elapsedMs;
    if (step.kind === "grow") {
      this.#partitionCount += 1;
      this.cluster.setTopics({ topic: this.#partitionCount, other: 2 });
    } else if (step.kind === "failOver") {
      this.timeline = new Timeline();
      this.state = this.load(this.log, this.timeline);
      this.#operations = [];
    } else {
      const command = this.#commandOf(step);
      if (command !== null) this.#handle(command, step.isRejected);
    }
  }

  load(records: Iterable<KeyValue>, timeline = new Timeline()): GroupsState {
    const state = this.core.createState(timeline);
    for (const { key, value } of records)
      this.core.replay(state, this.core.decode(key, value)!, null);
    return state;
  }

  #handle(command: GroupCommand, isRejected: boolean): void {
    const before = this.timeline.position;
    this.timeline.advance(before + 1);
    try {
      const { records, effects } = this.core.handle(this.state, command, {
        nowMs: this.#nowMs,
        ticket: before,
      });
      if (isRejected) throw new KafkaError("NOT_ENOUGH_REPLICAS");
      this.log.push(...records.map((record) => this.core.encode(record)));
      this.#operations = this.#operations.filter(
        (operation) => !("operation" in command) || operation !== command.operation,
      );
      for (const operation of effects) this.#start(operation);
      if (!this.state.shareGroups.has(groupId)) this.#lastStateEpoch = 0;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      this.timeline.rollback(before);
    }
  }

  #start(operation: StateOperation): void {
    this.#operations.push(operation);
    const { change, ticket } = operation;
    if (change.kind !== "initialize") return;
    expect(change.stateEpoch, "a state epoch is used once").toBeGreaterThan(this.#lastStateEpoch);
    this.#lastStateEpoch = change.stateEpoch;
    const { initialized } = this.state.shareGroups.get(groupId)!.statePartitions.get();
    const isHarmless = ticket !== null || initialized.isDisjointFrom(change.startOffsets);
    expect(isHarmless, "only an operator resets a partition").toBe(true);
  }

  #commandOf({ kind, memberId, variant }: Step): GroupCommand | null {
    const heartbeat = (
      memberEpoch: number,
      subscribedTopicNames: string[] | null,
    ): GroupCommand => ({
      kind: "shareHeartbeat",
      request: { groupId, memberId, memberEpoch, rackId: null, subscribedTopicNames },
      caller: { apiVersion: 1, clientId: "client", clientHost: "/host" },
    });
    const current = this.state.shareGroups.get(groupId)?.currentAssignments.get(memberId);
    switch (kind) {
      case "join":
        return heartbeat(0, SUBSCRIPTIONS[variant % 3]!);
      case "beat":
        return heartbeat(current?.memberEpoch ?? 1, SUBSCRIPTIONS[variant] ?? null);
      case "leave":
        return variant < 3 ? heartbeat(-1, null) : { kind: "expireMember", groupId, memberId };
      case "alter":
        return {
          kind: "alterShareOffsets",
          groupId,
          startOffsets: new Map([[partitionKey(idOf("other"), variant % 2), 5]]),
        };
      case "deleteOffsets":
        return { kind: "deleteShareOffsets", groupId, topicNames: new Set(SUBSCRIPTIONS[variant]) };
      case "deleteGroup":
        return { kind: "deleteGroup", groupId };
      case "forget":
        return { kind: "forgetShareTopics", groupId, topicIds: new Set([idOf("other")]) };
      default:
        return this.#completion(variant);
    }
  }

  #completion(variant: number): GroupCommand | null {
    const operation = this.#operations[variant % this.#operations.length];
    if (operation === undefined) return null;
    const { change } = operation;
    const keys = change.kind === "delete" ? change.partitions : [...change.startOffsets.keys()];
    const error = new KafkaError("REQUEST_TIMED_OUT");
    const outcome = new Map(keys.map((key, index) => [key, index === variant ? error : null]));
    return { kind: "shareStateChanged", groupId, operation, outcome };
  }
}

function durablePartOf(state: GroupsState) {
  const group = state.shareGroups.get(groupId);
  if (group === undefined) return null;
  return {
    metadata: group.metadata.get(),
    targetMetadata: group.targetMetadata.get(),
    statePartitions: group.statePartitions.get(),
    members: new Map(group.members.entries()),
    targets: new Map(group.targetAssignments.entries()),
    assignments: new Map(group.currentAssignments.entries()),
    subscribedTopics: new Set(group.subscribedTopics.keys()),
  };
}

/** Keeps the last record of each key, unless it is a tombstone. */
function compact(log: readonly KeyValue[]): KeyValue[] {
  const last = new Map(log.map((record) => [record.key.toString("hex"), record]));
  return log.filter(
    (record) => record.value !== null && last.get(record.key.toString("hex")) === record,
  );
}

test("replaying a share group's records, compacted or not, gives its state", async () => {
  await fc.assert(
    fc.property(steps, (script) => {
      const driver = new Driver();
      for (const step of script) {
        driver.run(step);
        expect(durablePartOf(driver.load(compact(driver.log)))).toEqual(
          durablePartOf(driver.state),
        );
      }
      expect(durablePartOf(driver.load(driver.log))).toEqual(durablePartOf(driver.state));
    }),
    { numRuns: 50 },
  );
});

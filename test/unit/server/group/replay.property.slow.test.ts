import { TopicCatalog } from "../../../../src/server/group/shard/topic-catalog.ts";
import { EMPTY_IMAGE } from "../../../../src/server/metadata/image.ts";
import { fc } from "../../../support/fast-check.ts";
import { expect, test } from "vitest";
import { ZERO_UUID } from "../../../../src/base/ids.ts";
import { KafkaError } from "../../../../src/protocol/errors/kafka-error.ts";
import { type ClassicGroup, metadataOf } from "../../../../src/server/group/shard/classic-group.ts";
import type { GroupCommand } from "../../../../src/server/group/shard/commands.ts";
import { GroupCore } from "../../../../src/server/group/core.ts";
import type { GroupsState } from "../../../../src/server/group/shard/state.ts";
import { timerKey } from "../../../../src/server/group/shard/command-context.ts";
import { Timeline } from "../../../../src/server/coordinator/timeline.ts";
import { TOPIC_ID } from "../../replica/support.ts";
import { OPTIONS } from "../coordinator/support/group-world.ts";

const GROUPS = ["first", "second"];
const INSTANCES = [null, null, null, "static-1", "static-2"];

/** Random test steps. The numeric fields select among the existing groups, members and variants. */
const steps = fc.array(
  fc.record({
    kind: fc.constantFrom(
      "join",
      "join",
      "rejoin",
      "rejoin",
      "rejoin",
      "sync",
      "sync",
      "syncAsLeader",
      "syncAsLeader",
      "endJoin",
      "heartbeat",
      "leave",
      "commit",
      "commitOutside",
      "fireTimer",
      "fireTimer",
      "deleteTopics",
      "deleteGroup",
      "deleteOffsets",
      "expireOffsets",
    ),
    group: fc.nat(GROUPS.length - 1),
    memberChoice: fc.nat(9),
    variant: fc.nat(9),
    elapsedMs: fc.constantFrom(0, 10, 5_000, 3_600_000),
    /** Whether the log may reject the command's records, which must restore the previous state. */
    isRejected: fc.boolean(),
    version: fc.constantFrom(0, 3, 4, 9),
  }),
  { minLength: 20, maxLength: 150, size: "max" },
);
type Step = (typeof steps extends fc.Arbitrary<infer T> ? T : never)[0];

/** The command kinds that have a response. The others come from timers or the broker itself. */
const REQUEST_KINDS = new Set([
  "join",
  "sync",
  "heartbeat",
  "leave",
  "commit",
  "deleteGroup",
  "deleteOffsets",
]);

/** Drives GroupCore one step at a time, tracking its tickets, timers and records. */
class Driver {
  readonly core = new GroupCore(
    { ...OPTIONS, maxSize: 4, offsetsRetentionMs: 7_200_000 },
    new TopicCatalog(() => EMPTY_IMAGE),
  );
  readonly timeline = new Timeline();
  readonly state: GroupsState = this.core.createState(this.timeline);
  /** The state rebuilt from the written records alone, as after a failover. */
  readonly follower: GroupsState = this.core.createState(new Timeline());
  readonly #timers = new Map<string, GroupCommand>();
  readonly #open = new Set<number>();
  #nowMs = 1_700_000_000_000;
  #ticket = 0;
  #serial = 0;

  run(step: Step): void {
    this.#nowMs += step.elapsedMs;
    const command = this.#commandOf(step);
    if (command === null) return;
    const before = this.timeline.position;
    const isRejected = step.isRejected && step.variant > 6;
    const snapshot = isRejected ? describe(this.state) : "";
    this.timeline.advance(before + 1);
    this.#ticket += 1;
    try {
      const outcome = this.core.handle(this.state, command, {
        nowMs: this.#nowMs,
        ticket: this.#ticket,
      });
      const encoded = outcome.records.map((record) => this.core.encode(record));
      if (isRejected) {
        this.timeline.rollback(before);
        expect(describe(this.state)).toBe(snapshot);
        return;
      }
      for (const { key, value } of encoded) {
        this.core.replay(this.follower, this.core.decode(key, value)!, null);
      }
      if (REQUEST_KINDS.has(command.kind)) this.#open.add(this.#ticket);
      for (const { ticket } of outcome.replies) this.#complete(ticket);
      for (const change of outcome.timers) {
        if (change.kind === "schedule") this.#timers.set(change.key, change.command);
        else this.#timers.delete(change.key);
      }
    } catch (error) {
      expect(error).toBeInstanceOf(KafkaError);
      this.timeline.rollback(before);
    }
  }

  #complete(ticket: number): void {
    expect(this.#open.delete(ticket), "a request must get exactly one response").toBe(true);
  }

  /** Checks that every request without a response is held by exactly one member. */
  checkTickets(): void {
    const held: number[] = [];
    for (const [, group] of this.state.groups.entries()) {
      for (const { joinTicket, syncTicket } of group.members.values()) {
        if (joinTicket !== null) held.push(joinTicket);
        if (syncTicket !== null) held.push(syncTicket);
      }
    }
    expect(held.sort((a, b) => a - b)).toEqual([...this.#open].sort((a, b) => a - b));
  }

  #commandOf(step: Step): GroupCommand | null {
    const groupId = GROUPS[step.group]!;
    const group = this.state.groups.get(groupId);
    const ids = [...(group?.members.keys() ?? []), ...(group?.pendingMembers ?? [])];
    const memberId = ids[step.memberChoice % Math.max(1, ids.length)] ?? "unknown-member";
    const groupInstanceId = group?.members.get(memberId)?.groupInstanceId ?? null;
    const generationId = (group?.generationId ?? 1) - (step.variant === 0 ? 1 : 0);
    const member = { groupId, memberId, groupInstanceId, generationId };
    switch (step.kind) {
      case "join":
      case "rejoin": {
        const isNew = step.kind === "join";
        this.#serial += 1;
        return {
          kind: "join",
          request: {
            ...member,
            memberId: isNew ? "" : memberId,
            groupInstanceId: isNew
              ? INSTANCES[step.memberChoice % INSTANCES.length]!
              : groupInstanceId,
            sessionTimeoutMs: 10_000,
            rebalanceTimeoutMs: 60_000,
            protocolType: "consumer",
            protocols: [
              { name: "range", metadata: Buffer.from([0, 0, 0, 0, 0, 0, step.variant % 2]) },
              ...(step.variant > 4 ? [{ name: "sticky", metadata: Buffer.alloc(0) }] : []),
            ],
            reason: null,
          },
          caller: { apiVersion: step.version, clientId: "client", clientHost: "/10.0.0.7" },
          memberIdSuffix: String(this.#serial),
        };
      }
      case "endJoin":
        return this.#timers.get(timerKey("join", groupId)) ?? null;
      case "sync":
      case "syncAsLeader":
        return {
          kind: "sync",
          request: {
            ...(step.kind === "sync" ? member : { ...member, ...leaderOf(group) }),
            protocolType: null,
            protocolName: null,
            assignments: ids.map((id) => ({
              memberId: id,
              assignment: Buffer.from(`${id}@${generationId}`),
            })),
          },
        };
      case "heartbeat":
        return { kind: "heartbeat", request: member };
      case "leave":
        return { kind: "leave", groupId, members: [{ memberId, groupInstanceId, reason: null }] };
      case "commit":
      case "commitOutside":
        return {
          kind: "commit",
          apiVersion: 9,
          ...member,
          ...(step.kind === "commitOutside"
            ? { memberId: "", generationId: -1, groupInstanceId: null }
            : {}),
          retentionMs: step.variant === 9 ? 3_600_000n : null,
          offsets: [
            {
              topic: `topic-${step.memberChoice % 3}`,
              topicId: ZERO_UUID,
              partitionIndex: step.variant % 2,
              offset: step.variant,
              leaderEpoch: -1,
              metadata: "",
            },
          ],
        };
      case "fireTimer": {
        const keys = [...this.#timers.keys()];
        const key = keys[step.memberChoice % Math.max(1, keys.length)];
        const command = key === undefined ? null : this.#timers.get(key)!;
        if (key !== undefined && !step.isRejected) this.#timers.delete(key);
        return command;
      }
      case "deleteTopics":
        return {
          kind: "deleteTopics",
          topics: new Map([[`topic-${step.memberChoice % 3}`, TOPIC_ID]]),
          round: null,
        };
      case "deleteGroup":
        return { kind: "deleteGroup", groupId };
      case "deleteOffsets": {
        const partition = {
          topic: `topic-${step.memberChoice % 3}`,
          partitionIndex: step.variant % 2,
        };
        return { kind: "deleteOffsets", groupId, partitions: [partition] };
      }
      case "expireOffsets":
        return { kind: "expireOffsets", round: null };
      default:
        return null;
    }
  }
}

function leaderOf(group: ClassicGroup | undefined) {
  const memberId = group?.leaderId ?? "unknown";
  return { memberId, groupInstanceId: group?.members.get(memberId)?.groupInstanceId ?? null };
}

function offsetsOf(state: GroupsState): string[] {
  return [...state.offsets.entries()]
    .flatMap(([groupId, topics]) =>
      [...topics.entries()].flatMap(([topic, partitions]) =>
        [...partitions.entries()].map(([partition, value]) =>
          text({ groupId, topic, partition, value }),
        ),
      ),
    )
    .sort();
}

/** Serializes the parts of a group that survive a failover. */
function durable(group: ClassicGroup): string {
  return text({
    state: group.state,
    generationId: group.generationId,
    protocolType: group.protocolType,
    protocolName: group.protocolName,
    leaderId: group.leaderId,
    stateTimestampMs: group.stateTimestampMs,
    members: [...group.members.values()].map((member) => ({
      ...member,
      protocols: metadataOf(member, group.protocolName).toString("hex"),
      assignment: member.assignment.toString("hex"),
    })),
  });
}

function describe(state: GroupsState): string {
  const groups = [...state.groups.entries()].map(([id, group]) =>
    text({
      id,
      ...group,
      members: [...group.members.values()],
      staticMembers: [...group.staticMembers],
      pendingMembers: [...group.pendingMembers],
      pendingSyncMembers: [...group.pendingSyncMembers],
      protocolCounts: [...group.protocolCounts],
    }),
  );
  return [...groups.sort(), ...offsetsOf(state)].join("\n");
}

function text(value: unknown): string {
  return JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === "bigint" ? `${inner}n` : inner,
  );
}

/** Checks the invariants that hold for every group after every command. */
function checkGroup(group: ClassicGroup): void {
  const members = [...group.members.values()];
  expect(group.awaitingJoinCount).toBe(
    members.filter(({ joinTicket }) => joinTicket !== null).length,
  );
  expect(group.leaderId === null).toBe(members.length === 0);
  if (group.leaderId !== null) expect(group.members.has(group.leaderId)).toBe(true);
  if (group.state === "Empty") expect(members).toHaveLength(0);
  if (group.state === "Stable" || group.state === "CompletingRebalance") {
    expect(members.length).toBeGreaterThan(0);
    expect(group.protocolCounts.get(group.protocolName!)).toBe(members.length);
  }
  for (const id of group.pendingMembers) expect(group.members.has(id)).toBe(false);
  for (const id of group.pendingSyncMembers) expect(group.members.has(id)).toBe(true);
  for (const id of group.staticMembers.values()) expect(group.members.has(id)).toBe(true);
}

/** Checks that a failover at this point would restore the durable state. */
function checkFailover({ state, follower }: Driver): void {
  expect(offsetsOf(follower)).toEqual(offsetsOf(state));
  expect([...follower.groups.keys()].sort()).toEqual([...state.groups.keys()].sort());
  for (const [groupId, group] of state.groups.entries()) {
    const found = follower.groups.get(groupId)!;
    checkGroup(found);
    expect(found.generationId).toBeLessThanOrEqual(group.generationId);
    if (group.state !== "Stable" && group.state !== "Empty") continue;
    expect(durable(found)).toBe(durable(group));
  }
}

test("any command sequence replays to the same durable state and loses no request", async () => {
  const reached = { Empty: 0, PreparingRebalance: 0, CompletingRebalance: 0, Stable: 0 };
  let offsets = 0;
  await fc.assert(
    fc.property(steps, (sequence) => {
      const driver = new Driver();
      const generations = new Map<string, number>();
      for (const step of sequence) {
        driver.run(step);
        driver.checkTickets();
        checkFailover(driver);
        offsets += offsetsOf(driver.state).length;
        for (const groupId of GROUPS) {
          const group = driver.state.groups.get(groupId);
          if (group === undefined) {
            generations.delete(groupId);
            continue;
          }
          checkGroup(group);
          reached[group.state] += 1;
          expect(group.generationId).toBeGreaterThanOrEqual(generations.get(groupId) ?? 0);
          generations.set(groupId, group.generationId);
        }
      }
    }),
    { numRuns: 100 },
  );
  // Check that the generated steps reach every group state.
  expect(Math.min(...Object.values(reached))).toBeGreaterThan(100);
  expect(offsets).toBeGreaterThan(100);
});

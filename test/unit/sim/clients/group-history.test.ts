import { beforeEach, describe, expect, test } from "vitest";
import {
  GroupHistory,
  type MemberRequest,
  type Write,
} from "../../../sim/clients/group-history.ts";

const R = "group/topic-0";
const KEPT = { mayExpire: false };

let nowMs = 0;
let findings: string[] = [];
let history = newHistory(false);

function newHistory(mayLose: boolean): GroupHistory {
  findings = [];
  nowMs = 0;
  const created = new GroupHistory({
    report: (rule) => findings.push(rule),
    mayLose,
    nowMs: () => nowMs,
    retentionMs: 1000,
  });
  created.onStart();
  return created;
}

beforeEach(() => {
  history = newHistory(false);
});

function acked(id: string | null): Write {
  const write = history.startWrite(R, id);
  history.onAck(write);
  return write;
}

function read(id: string | null, options = KEPT): string[] {
  history.onRead(R, id, history.tick(), options);
  return findings.splice(0);
}

function request(memberId: string, generationId: number): MemberRequest {
  return { groupId: "group", memberId, generationId, sentAt: history.tick(), run: history.run };
}

describe("GroupHistory: committed offsets", () => {
  test("accepts a read of the last commit or of a commit in flight", () => {
    expect(read(null)).toEqual([]);
    acked("a");
    expect(read("a")).toEqual([]);
    history.startWrite(R, "b");
    expect(read("a")).toEqual([]);
    expect(read("b")).toEqual([]);
  });

  test("reports a lost acknowledged commit and the return of an older one", () => {
    acked("a");
    expect(read(null)).toEqual(["acked-commit-survives"]);
    acked("b");
    expect(read("a")).toEqual(["acked-commit-survives"]);
    expect(read("b")).toEqual([]);
  });

  test("reports a read of a rejected commit or of one that was never made", () => {
    history.onRejection(history.startWrite(R, "a"));
    expect(read("a")).toEqual(["acked-commit-survives"]);
    expect(read("never")).toEqual(["acked-commit-survives"]);
  });

  test("reports an offset that reappears after an acknowledged deletion", () => {
    acked("a");
    acked(null);
    expect(read(null)).toEqual([]);
    expect(read("a")).toEqual(["acked-commit-survives"]);
  });

  test("accepts the old offset from a read that began before the acknowledgement", () => {
    acked("a");
    const startedAt = history.tick();
    acked("b");
    history.onRead(R, "a", startedAt, KEPT);
    expect(findings).toEqual([]);
  });

  test("accepts a commit with a lost response, until a later run acknowledges another", () => {
    acked("a");
    history.startWrite(R, "lost");
    history.onStart();
    expect(read("lost")).toEqual([]);
    expect(read("a")).toEqual([]);
    acked("b");
    expect(read("lost")).toEqual(["acked-commit-survives"]);
  });

  test("counts a late acknowledgement from an earlier run", () => {
    const write = history.startWrite(R, "a");
    history.onStart();
    history.onAck(write);
    expect(read(null)).toEqual(["acked-commit-survives"]);
  });

  test("tolerates loss across a restart if loss is allowed, but not within a run", () => {
    history = newHistory(true);
    acked("a");
    history.onStart();
    expect(read(null)).toEqual([]);
    expect(read("a")).toEqual([]);
    acked("b");
    expect(read("a")).toEqual(["acked-commit-survives"]);
  });

  test("reports an offset that expired before the retention time", () => {
    acked("a");
    nowMs = 999;
    expect(read(null, { mayExpire: true })).toEqual(["acked-commit-survives"]);
    nowMs = 1000;
    expect(read(null, { mayExpire: true })).toEqual([]);
    expect(read(null)).toEqual(["acked-commit-survives"]);
  });
});

describe("GroupHistory: membership", () => {
  function joined(memberId: string, generationId: number, leader = memberId, isNew = false): void {
    history.onJoined(request(memberId, generationId), leader, isNew);
  }
  function synced(memberId: string, generationId: number, text: string): void {
    history.onSynced(request(memberId, generationId), text);
  }

  test("accepts the new coordinator's response to a JoinGroup sent before the failover", () => {
    const join = request("a", 1);
    history.onFailover();
    history.onJoined(join, "a", false);
    synced("a", 1, "x:1 a t-0");
    expect(findings).toEqual([]);
    // A generation that no JoinGroup response named is still an error.
    synced("a", 2, "x:2 a t-0");
    expect(findings).toEqual(["one-assignment-per-generation"]);
  });

  test("accepts normal joins, rebalances and commits", () => {
    joined("a", 1);
    joined("b", 1, "a");
    synced("a", 1, "x:1 a t-0");
    synced("b", 1, "x:1 b t-1");
    history.onAccepted(request("b", 1), "commit");
    joined("a", 2);
    synced("a", 2, "x:2 a t-0,t-1");
    history.onStart();
    history.onAccepted(request("a", 2), "commit");
    expect(findings).toEqual([]);
  });

  test("reports a generation below one from this run or from the log", () => {
    joined("a", 3);
    joined("a", 2);
    expect(findings.splice(0)).toEqual(["generation-increases"]);
    history.onStart();
    joined("a", 2);
    expect(findings.splice(0)).toEqual([]);
    synced("a", 2, "x:1 a");
    history.onStart();
    joined("a", 1);
    expect(findings).toEqual(["generation-increases"]);
  });

  test("accepts an older generation for a join sent before the newer one was known", () => {
    const early = request("b", 1);
    joined("a", 2);
    history.onJoined(early, "b", false);
    expect(findings).toEqual([]);
  });

  test("reports two leaders or two assignments in one generation", () => {
    joined("a", 1);
    joined("b", 1, "b");
    expect(findings.splice(0)).toEqual(["one-assignment-per-generation"]);
    synced("a", 1, "x:1 a t-0");
    synced("b", 1, "x:2 b t-1");
    expect(findings.splice(0)).toEqual(["one-assignment-per-generation"]);
    synced("c", 1, "x:2 a t-0");
    expect(findings).toContain("one-assignment-per-generation");
  });

  test("reports a static member whose assignment changes within a generation", () => {
    joined("static-1-x", 1, "static-1-x", true);
    synced("static-1-x", 1, "x:1 static-1 t-0");
    joined("static-1-y", 1, "static-1-x", true);
    synced("static-1-y", 1, "x:1 static-1 t-0");
    expect(findings.splice(0)).toEqual([]);
    synced("static-1-y", 1, "x:1 static-1 t-1");
    expect(findings).toEqual(["static-member-keeps-assignment"]);
  });

  test("reports commits and heartbeats from old generations and fenced instances", () => {
    joined("a", 1);
    joined("a", 2);
    history.onAccepted(request("a", 1), "commit");
    history.onAccepted(request("a", 1), "heartbeat");
    expect(findings.splice(0)).toEqual(["stale-commit-rejected", "stale-commit-rejected"]);
    joined("static-1-x", 2, "a", true);
    joined("static-1-y", 2, "a", true);
    history.onAccepted(request("static-1-x", 2), "commit");
    expect(findings).toEqual(["stale-commit-rejected"]);
  });

  test("reports heartbeats from a departed member, except while the coordinator may be loading", () => {
    joined("a", 1);
    history.onLeft(request("a", 1));
    history.onAccepted(request("a", 1), "heartbeat");
    expect(findings.splice(0)).toEqual(["departed-member-rejected"]);
    history.onStart();
    history.onLeft(request("a", 1));
    history.onAccepted(request("a", 1), "heartbeat");
    expect(findings.splice(0)).toEqual([]);
    history.onServed(request("a", 1));
    history.onAccepted(request("a", 1), "heartbeat");
    expect(findings).toEqual(["departed-member-rejected"]);
  });
});

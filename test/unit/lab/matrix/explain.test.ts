import { describe, expect, test } from "vitest";
import { type DurabilityConfig, ROWS, VARIANTS } from "../../../../src/lab/matrix/cells.ts";
import { expect as expectationOf } from "../../../../src/lab/matrix/expectation.ts";
import { explain, type TopicDurability } from "../../../../src/lab/matrix/explain.ts";
import { PROFILES } from "../../../../src/server/config/profiles.ts";

const DURABLE: TopicDurability = {
  acks: "all",
  replicationFactor: 3,
  minInsyncReplicas: 2,
  flushMessages: 1,
  flushMs: null,
  isUncleanElectionEnabled: false,
  isElrEnabled: true,
};

function topicWith({ flush, ...config }: DurabilityConfig): TopicDurability {
  return {
    ...config,
    replicationFactor: 3,
    flushMessages: flush === "every" ? 1 : null,
    flushMs: flush === "interval" ? 1000 : null,
  };
}

describe.each(PROFILES)("with the %s profile", (profile) => {
  test.each(ROWS)("names the losses that the lab allows for $name", ({ configs, startIsr }) => {
    for (const config of configs) {
      const inSync = startIsr === 3 ? "all" : "only-leader";
      const faults = explain(topicWith(config), profile).faults.filter(
        (each) => each.inSync === inSync,
      );
      expect(faults).toHaveLength(12);
      for (const { fault: kind, losses, changes } of faults) {
        const allowed = VARIANTS[kind].flatMap(
          (variant) => expectationOf(config, startIsr, { kind, variant }, profile).allowed,
        );
        expect(new Set(losses)).toEqual(new Set(allowed));
        expect(changes.length > 0).toBe(allowed.length > 0 || config.acks === 0);
      }
    }
  });

  test.each<[Partial<TopicDurability>, string[]]>([
    [{}, []],
    [{ replicationFactor: 5, minInsyncReplicas: 3 }, []],
    [{ replicationFactor: 2 }, []],
    [{ acks: 0 }, ["acks=all"]],
    [{ acks: 1 }, ["acks=all"]],
    [{ flushMessages: 2 }, ["flush.messages=1"]],
    [{ flushMessages: null, flushMs: 1000 }, ["flush.messages=1"]],
    [{ minInsyncReplicas: 1 }, ["min.insync.replicas=2"]],
    [{ isUncleanElectionEnabled: true }, ["unclean.leader.election.enable=false"]],
    [{ replicationFactor: 1 }, ["replication factor 3"]],
  ])("closes the gaps of %j with %j", (changes, expected) => {
    expect(explain({ ...DURABLE, ...changes }, profile).changes).toEqual(expected);
  });

  test.each(["leader-move", "leader-shutdown"])("advises acks=all for a %s", (kind) => {
    const outcomeWith = (acks: TopicDurability["acks"]) =>
      explain({ ...DURABLE, acks }, profile).faults.find(
        ({ fault, inSync }) => fault === kind && inSync === "all",
      );
    expect(outcomeWith(1)).toMatchObject({
      expected: "loses unreplicated records",
      changes: ["acks=all"],
    });
    expect(outcomeWith("all")).toMatchObject({ expected: "no loss", changes: [] });
  });

  test("never elects another leader for a sole replica", () => {
    const topic = {
      ...DURABLE,
      acks: 1,
      replicationFactor: 1,
      isUncleanElectionEnabled: true,
    } as const;
    const { faults } = explain(topic, profile);
    expect(faults.flatMap(({ losses }) => losses)).toEqual(["only-copy-corrupted"]);
    expect(faults[0]).toMatchObject({ fault: "leader-crash", expected: "no loss, writes stop" });
  });
});

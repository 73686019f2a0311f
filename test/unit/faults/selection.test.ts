import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import { consumerScenarios, producerScenarios } from "../../../src/faults/scenarios/table.ts";
import { selectScenarios } from "../../../src/faults/selection.ts";
import type { Situation } from "../../../src/faults/model/types.ts";
import { COMMAND } from "./situation.ts";

describe("selectScenarios", () => {
  const namesOf = (situation: Partial<Situation>, ...faults: string[]) =>
    selectScenarios(faults, BUILT_IN_SCENARIOS, { ...COMMAND, ...situation }).map(
      ({ name }) => name,
    );

  test.for<[Partial<Situation>, string[]]>([
    [{}, []],
    [{ isService: true }, ["restart"]],
    [
      { isService: true, survivesKill: true, instanceCount: 2 },
      ["crash", "crash-before-commit", "restart", "freeze", "scale"],
    ],
  ])("chooses the application faults for %o", ([situation, expected]) => {
    expect(namesOf(situation, "default").filter((name) => name.startsWith("application-"))).toEqual(
      expected.map((name) => `application-${name}`),
    );
  });

  test("begins with the scenarios that end a service's process, but keeps the order of named ones", () => {
    const pipeline = { isService: true, survivesKill: true, hasFeed: true, sink: "topic" } as const;
    const names = namesOf(pipeline, "default");
    expect(names[0]).toBe("application-crash");
    expect(names.indexOf("idle/sigterm")).toBeLessThan(names.indexOf("backlog"));
    expect(names.indexOf("backlog")).toBeLessThan(names.indexOf("lost-ack"));
    expect(namesOf(pipeline, "lost-ack", "backlog")).toEqual(["lost-ack", "backlog"]);
  });

  test("leaves the power loss of all nodes out under the kafka profile, unless it is named", () => {
    expect(namesOf({ profile: "kafka" }, "default")).not.toContain("power-loss-all");
    expect(namesOf({ profile: "kafka" }, "default", "power-loss-all")).toContain("power-loss-all");
  });

  test.for<[string, Partial<Situation>]>([
    ["new-broker-address", { hasFixedAddresses: true }],
    ["reassignment", { brokerCount: 1 }],
    ["truncation", { hasTopicFeed: false }],
    ["expired-sasl-sessions", { hasSasl: false }],
  ])("leaves %s out of all scenarios for %o", ([name, obstacle]) => {
    const fit = { hasTopicFeed: true, hasSasl: true };
    expect(namesOf(fit, "all")).toContain(name);
    expect(namesOf({ ...fit, ...obstacle }, "all")).not.toContain(name);
  });

  test("keeps a service's leader and coordinator down, instead of restarting them at once", () => {
    const names = namesOf({ isService: true }, "default");
    expect(names).toEqual(expect.arrayContaining(["leader-stays-down", "coordinator-stays-down"]));
    for (const name of ["leader-crash", "coordinator-failover", "long-outage"])
      expect(names).not.toContain(name);
  });

  test.for<[Situation["sink"], string[]]>([
    [null, []],
    ["topic", ["revocation"]],
    ["other", ["revocation", "application-crash-after-early-commit"]],
  ])("aims at the commits of a pipeline whose sink is %s", ([sink, expected]) => {
    const names = namesOf(
      { isService: true, survivesKill: true, hasTopicFeed: true, sink },
      "default",
    );
    expect(names.filter((name) => /storm|revocation|early/.test(name))).toEqual(expected);
  });

  test("leaves the quick scenarios out that do not apply", () => {
    expect(namesOf({}, "quick")).toEqual([
      "lost-ack",
      "leader-move",
      "unreplicated-tail",
      "leader-crash",
      "below-min-isr",
      "failover-outage",
    ]);
    expect(namesOf({ isService: true }, "quick")).not.toContain("application-crash");
  });

  test("gives a pipeline the quick scenarios that the reference lists, in the order of a whole run", () => {
    const pipeline: Partial<Situation> = {
      isService: true,
      survivesKill: true,
      hasFeed: true,
      hasTopicFeed: true,
      hasDependencies: true,
      sink: "topic",
      sinkTopics: ["out"],
    };
    const page = readFileSync("docs/testing/scenarios.md", "utf8");
    const table = /## The quick set.*?\n(\|.*?)\n\n/s.exec(page)![1]!;
    const listed = namesOf(pipeline, "all").filter(
      (name) => table.includes(`\`${name}\``) && name !== "leader-crash",
    );
    expect(namesOf(pipeline, "quick")).toEqual(listed);
  });

  test.for([false, true])("the set brokers has the kit's names (service: %s)", (isService) => {
    expect(namesOf({ isService }, "brokers")).toEqual(consumerScenarios);
  });

  test("the reference lists the set brokers, and says which of it a producer's test gets", () => {
    const page = readFileSync("docs/testing/scenarios.md", "utf8");
    const table = /## The brokers set.*?\n(\|.*?)\n\n/s.exec(page)![1]!;
    const namesIn = (row: RegExp) => Array.from(table.matchAll(row), ([, name]) => name);
    expect(namesIn(/^\| `(.*?)`/gm)).toEqual(consumerScenarios);
    expect(namesIn(/^\| `(.*?)`.*\| Yes \|$/gm)).toEqual(producerScenarios);
  });

  test("rejects an unknown name", () => {
    expect(() => namesOf({}, "constructor")).toThrow('Unknown scenario "constructor"');
  });
});

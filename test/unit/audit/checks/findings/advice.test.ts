import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { Advice } from "../../../../../src/audit/report/model/types.ts";
import type { ClientChange } from "../../../../../src/audit/checks/results/cause.ts";
import { describeFix } from "../../../../../src/audit/report/advice/advice.ts";
import { CLIENT_CHANGES, recipeOf } from "../../../../../src/audit/report/advice/advice-table.ts";
import { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import { clientFix, commitFix } from "../../../../../src/audit/checks/findings/fix.ts";
import { fixOf } from "../../../../../src/audit/checks/findings/principles.ts";
import type { NonDelivery } from "../../../../../src/audit/checks/results/non-delivery.ts";
import { auditCluster } from "../../../../../src/audit/report/audit.ts";
import { FIXTURE_DIRECTORY, unpack } from "../../../../timelines/fixture.ts";
import { Script } from "../support/script.ts";
import { ScriptedRun } from "../support/scripted-run.ts";

const REJECTED = { result: "NOT_ENOUGH_REPLICAS" } as const;

const configsOf = ({ configs }: Advice) => configs.map(({ name, value }) => `${name}=${value}`);

async function adviceOf(script: Script): Promise<Advice> {
  const { findings } = await script.audit();
  expect(findings).toHaveLength(1);
  return findings[0]!.fix;
}

function duplicate(script: Script, clientId: string, acks = -1): void {
  script.send([clientId], { clientId, acks, result: "no-response", isStored: true });
  script.send([clientId], { clientId, acks });
}

describe("the client library", () => {
  test.each([
    ["app", "apache-kafka-java", 4, ["enable.idempotence=true"]],
    ["a-StreamThread-1-producer", "apache-kafka-java", 4, ["producer.enable.idempotence=true"]],
    [
      "connector-producer-a-0",
      "apache-kafka-java",
      4,
      ["producer.override.enable.idempotence=true"],
    ],
    ["app", "confluent-kafka-python", 3, ["enable.idempotence=true"]],
    ["kafkajs", "librdkafka", 3, ["enable.idempotence=true"]],
    ["app", "", 2, ["idempotent=true"]],
    ["app", "platformatic-kafka", 3, ["idempotent=true"]],
    ["app", "sarama", 3, ["Producer.Idempotent=true", "Net.MaxOpenRequests=1"]],
    ["app", "kafka-python", 4, ["enable_idempotence=True"]],
    ["aiokafka-producer-1", "", 0, ["enable_idempotence=True"]],
    ["faststream-0.7.8", "", 0, ["enable_idempotence=True"]],
    ["faststream-0.7.8", "confluent-kafka-python", 3, ["enable.idempotence=true"]],
    ["app", "kgo", 4, []],
    ["", "", 0, []],
  ])("of %j with software %j in version %d gets %j", async (clientId, name, version, configs) => {
    const script = new Script();
    script.connect(clientId, name, version);
    duplicate(script, clientId);
    const advice = await adviceOf(script);
    expect(configsOf(advice)).toEqual(configs);
    expect(advice.text).not.toContain("not recognized");
  });

  test.each([
    ["app", "on the producer"],
    ["a-StreamThread-1-producer", "in the Streams config"],
    ["connector-producer-a-0", "in the connector's config"],
  ])("of %j takes its configs %s", async (clientId, place) => {
    const script = new Script();
    script.connect(clientId, "apache-kafka-java", 4);
    duplicate(script, clientId);
    expect((await adviceOf(script)).text).toContain(`enable.idempotence=true ${place}.`);
  });

  test("is not guessed if two libraries share a client id", async () => {
    const script = new Script();
    for (const name of ["sarama", "kgo"]) script.connect("app", name);
    duplicate(script, "app");
    expect((await adviceOf(script)).text).toContain("not recognized");
  });

  test("divides a warning", async () => {
    const script = new Script();
    for (const clientId of ["sarama", "watermill", "kafkajs"])
      script.send([clientId], { clientId, acks: 0 });
    const { warnings } = await script.audit();
    expect(warnings.map(({ clientIds, fix }) => [...clientIds!, ...configsOf(fix!)])).toEqual([
      ["sarama", "watermill", "Producer.RequiredAcks=sarama.WaitForAll"],
      ["kafkajs", "acks=-1"],
    ]);
  });

  test.each([
    ["", 2],
    ["platformatic-kafka", 3],
  ])("with software %j in version %d takes acks in send()", async (name, version) => {
    const script = new Script();
    script.connect("app", name, version);
    script.send(["a"], { acks: 0 });
    const { warnings } = await script.audit();
    expect(warnings[0]!.fix!.text).toContain("to each call of send()");
  });

  const LIBRARIES = [
    "java",
    "librdkafka",
    "kafkajs",
    "sarama",
    "platformatic",
    "kafka-go",
    "franz-go",
    "kafka-python",
    "aiokafka",
    "unknown",
  ] as const;
  test.each(LIBRARIES)("%s has every change, and is told about no other library", (library) => {
    for (const change of Object.keys(CLIENT_CHANGES) as ClientChange[]) {
      const { configs = {}, text = "" } = recipeOf(change, library);
      const words = [...Object.entries(configs).flat(), text].join(" ");
      expect(words.trim()).not.toBe("");
      expect(LIBRARIES.filter((other) => other !== library && words.includes(other))).toEqual([]);
    }
  });
});

describe("a fix", () => {
  const FAILED_SEND = { api: "Produce", retries: "used-up" } as const;
  const FAILED_CALL = { call: { endpoint: "SHOP_URL", operation: "POST" } };

  /** Returns the fix for a record whose write has failed, and that a consumer with this client id has committed. */
  function textOf(clientId: string, facts: Partial<NonDelivery>): string {
    const script = new Script();
    script.sendUnique(1);
    script.join();
    script.fetch(0, 0);
    script.commit(1);
    const evidence = new Evidence(script.source());
    const [progress] = evidence.consumers.progressOn(evidence.logs.all[0]!, evidence.transactions);
    const failure = { lastSeen: "write", event: "error", ending: "committed", ...facts } as const;
    const clients = {
      consumer: clientId,
      producer: clientId,
      progress: { ...progress!, clientId },
    };
    return describeFix(fixOf(evidence, failure, clients)).text;
  }

  test.for([FAILED_SEND, FAILED_CALL])(
    "begins with the missing await if the commit came before the failure: %j",
    (facts) => {
      const text = textOf("kafkajs", { ...facts, releasedBy: "commit" });
      expect(text).toMatch(/^Await each write/);
      expect(text.match(/Await each/g)).toHaveLength(1);
      expect(text).not.toMatch(/retries|one partition/);
    },
  );

  test.for([
    ["kafkajs", FAILED_SEND, /^Do not ignore a send\(\) that rejects.* retry\.retries=60 /],
    ["kafkajs", FAILED_CALL, /^Await each write [^.]* do not swallow its error/],
    ["rdkafka", FAILED_SEND, /^Check the result of every send/],
    ["rdkafka", FAILED_CALL, /^Do not swallow the error/],
  ] as const)("for %s begins with the ignored failure %j", ([clientId, facts, words]) => {
    expect(textOf(clientId, facts)).toMatch(words);
  });

  test.for([
    ["librdkafka", "celery", ["no-auto-commit", "retry-or-stop"], /task_acks_late/g],
    ["aiokafka", "faststream", ["no-auto-commit", "retry-or-stop"], /NACK_ON_ERROR/g],
    ["java", "camel", ["commit-after-processing", "retry-or-stop"], /commit\(\)/g],
    ["platformatic", undefined, ["check-results", "retries"], /again/g],
  ] as const)("for %s in %s says once what %j share", ([library, framework, changes, words]) => {
    expect(describeFix({ changes, library, framework }).text.match(words)).toHaveLength(1);
  });
});

describe("what the requests show", () => {
  test.each([
    [1, ["idempotent=true", "acks=-1"]],
    [-1, ["idempotent=true"]],
  ])("a producer with acks=%d needs %j", async (acks, configs) => {
    const script = new Script();
    duplicate(script, "kafkajs", acks);
    expect(configsOf(await adviceOf(script))).toEqual(configs);
  });

  test("kafkajs is told to give its records a key when it is told to be idempotent", async () => {
    const script = new Script();
    duplicate(script, "kafkajs");
    const { findings, warnings } = await script.audit();
    const warning = warnings.find(({ code }) => code === "no-idempotence");
    for (const { text } of [findings[0]!.fix, warning!.fix!])
      expect(text).toMatch(/^Set idempotent=true.* Give each record a key or a partition/);
  });

  test("a record that is missing behind a truncation gets the rule for a skip, not for an early commit", async () => {
    const { source, request } = unpack(readFileSync(`${FIXTURE_DIRECTORY}/kafkajs-truncation.br`));
    const { findings } = await auditCluster(source, request);
    const missing = findings.filter(({ kind }) => kind === "missing");
    expect(missing).toMatchObject([{ count: 3, causeCode: "offsets-reused" }]);
    expect(missing[0]!.fix.text).toMatch(/KIP-320.* unclean/);
    expect(missing[0]!.fix.text).not.toContain("outputs");
  });

  const MORE_RETRIES = ["message.send.max.retries=2147483647", "message.timeout.ms=300000"];

  test.each([
    [0, "NOT_ENOUGH_REPLICAS", MORE_RETRIES],
    [3, "NOT_ENOUGH_REPLICAS", ["message.timeout.ms=300000"]],
    [3, "NOT_LEADER_OR_FOLLOWER", MORE_RETRIES],
  ] as const)(
    "librdkafka, having retried another record %d times after %s, needs %j",
    async (retries, result, configs) => {
      const script = new Script();
      script.connect("app", "librdkafka");
      script.fault("kill", [1], { durationMs: 5_000 });
      script.send(["a"], REJECTED);
      for (let count = 0; count < retries; count += 1) script.send(["b"], { result });
      script.send(["b"]);
      expect(configsOf(await adviceOf(script))).toEqual(configs);
    },
  );

  test.each([
    ["librdkafka", 5_000, "a deadline"],
    ["librdkafka", 100, "gave up sooner"],
    ["sarama", 5_000, "gave up sooner"],
  ])(
    "a record that %s gave up early, in a fault of %d ms, has the words %j",
    async (name, durationMs, words) => {
      const script = new Script();
      script.connect("app", name);
      script.fault("kill", [1], { durationMs });
      for (const key of ["a", "b", "b"]) script.send([key], REJECTED);
      script.send(["b"]);
      expect((await script.audit()).findings.map(({ cause }) => cause)).toEqual([
        expect.stringContaining(words),
      ]);
    },
  );

  test("a producer that was killed before its retry needs no more retries", async () => {
    const script = new Script();
    script.send(["a"], REJECTED);
    script.fault("application-crash");
    script.send(["b"], { connection: "second" });
    expect((await adviceOf(script)).configs).toEqual([]);
  });

  test("a producer that was killed is not told to flush", async () => {
    const script = new Script();
    script.send(["a"], REJECTED);
    script.fault("application-crash");
    script.send(["b"], { connection: "second" });
    expect((await adviceOf(script)).changes).toEqual(["wait-for-ack"]);
  });

  test("a cause without a tested fix says so, and gets the rule of its principle", () => {
    expect(describeFix({ changes: [], library: null }, "keep-working").text).toMatch(
      /no tested fix .* must return to its usual work/,
    );
  });

  test.each([
    ["every five seconds", [5000, 5000, 5000], 3, ["enable.auto.commit=false"]],
    [
      "on a timer that faults disturb",
      [5000, 490, 5002, 500, 3100, 1400, 7000],
      3,
      ["enable.auto.commit=false"],
    ],
    ["after each record", [5000, 5000, 5000], 1, []],
    ["after each poll", [20, 20, 20], 3, []],
    ["irregularly", [1000, 2500, 7000], 3, []],
  ])("a consumer that commits %s", (_name, intervalsMs, step, configs) => {
    const script = new Script();
    script.connect("reader", "librdkafka");
    script.sendUnique(24);
    script.join();
    script.fetch(0, 23);
    for (const [index, intervalMs] of [0, ...intervalsMs].entries()) {
      script.wait(intervalMs);
      script.commit((index + 1) * step);
    }
    const evidence = new Evidence(script.source());
    const [progress] = evidence.consumers.progressOn(evidence.logs.all[0]!, evidence.transactions);
    const advice = describeFix(commitFix(evidence, progress!));
    expect(configsOf(advice)).toEqual(configs);
    expect(advice.text).toMatch(/only after .* lowest unfinished offset.* a batch or a queue/);
    for (const config of configs)
      expect(advice.text).toContain(
        `If that is auto-commit, set ${config} on the consumer. Commit in your own code`,
      );
  });
});

describe("the framework", () => {
  const SPRING =
    "INFO [ntainer#0-0-C-1] o.s.k.l.KafkaMessageListenerContainer : partitions assigned";
  const CAMEL = "INFO KafkaConsumer - Starting Kafka consumer on topic: orders";
  const CELERY = " -------------- celery@host v5.7.0 (recovery)";

  /** Returns the advice for the client "app" of the process "application". */
  function adviceAfter(software: string, lines: string[], process = "application"): Advice {
    const script = new Script();
    const run = new ScriptedRun();
    script.connect("app", software);
    run.send("Fetch");
    for (const text of lines) run.append({ kind: "output", process, stream: "stdout", text });
    const evidence = new Evidence({ ...script.source(), runEvents: () => run.events });
    return describeFix(clientFix(evidence, "app", ["retry-or-stop"]));
  }

  test.each([
    ["apache-kafka-java", SPRING, "FixedBackOff.UNLIMITED_ATTEMPTS"],
    ["apache-kafka-java", CAMEL, "Set breakOnFirstError=true"],
    ["confluent-kafka-python", CELERY, "Set task_acks_late=True"],
    [
      "confluent-kafka-python",
      "INFO - FastStream app starting...",
      "NACK_ON_ERROR on the subscriber",
    ],
  ])("on %s is recognized by the line %j", (software, line, words) => {
    expect(adviceAfter(software, [line]).text).toContain(words);
  });

  test.for(["commit-after-processing", "retry-or-stop"] as const)(
    "NestJS reads of no API of kafkajs in %s",
    (change) => {
      const script = new Script();
      script.connect("nestjs-consumer-server", "", 2);
      const fix = clientFix(new Evidence(script.source()), "nestjs-consumer-server", [change]);
      expect(describeFix(fix).text).toMatch(/^Await each write/);
      expect(describeFix(fix).text).not.toMatch(/eachMessage|eachBatch/);
    },
  );

  test("Faust is not told to use transactions, with which it loses output", () => {
    const script = new Script();
    script.connect("faust-0.15.3", "", 0);
    const fix = clientFix(new Evidence(script.source()), "faust-0.15.3", ["transactions"]);
    expect(describeFix(fix).text).toContain("Do not rely on exactly_once");
  });

  test.for<[string, Parameters<typeof adviceAfter>]>([
    ["no sign", ["apache-kafka-java", []]],
    ["the signs of two", ["apache-kafka-java", [SPRING, CAMEL]]],
    ["another library", ["sarama", [SPRING]]],
    ["another process", ["apache-kafka-java", [SPRING], "gateway"]],
  ])("is not guessed from %s, and the advice states the principle", ([, facts]) => {
    expect(adviceAfter(...facts).text).toContain("retry it until it succeeds, or stop");
  });
});

describe("a power loss of all nodes under the kafka profile", () => {
  test.each([
    [-1, true],
    [1, false],
  ])("with acks=%d is the cluster's loss: %s", async (acks, isClusters) => {
    const script = new Script({ flushMessages: null });
    script.profile = "kafka";
    script.send(["a"], { acks });
    expect((await script.audit()).warnings.at(-1)!.message).toContain("power loss of all nodes");
    script.fault("power-off", [1, 2, 3]);
    script.elect(1, { keep: 0 });
    const { findings } = await script.audit();
    expect(findings[0]!.cause.includes("This loss is the cluster's")).toBe(isClusters);
  });
});

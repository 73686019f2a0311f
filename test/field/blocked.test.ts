// Frameworks whose default setup stops at a record that it cannot deserialize.
import { appendFileSync, cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { observePipeline, setProperty } from "./support/application.ts";
import { expectPass, expectTrueCounts, install, type Outcome, runInCopy } from "./support/run.ts";

const SPRING_DELEGATE = "spring.deserializer.value.delegate.class";

const APPLICATIONS = [
  {
    name: "spring-json",
    configFile: "application.properties",
    prefix: "spring.kafka.consumer.properties.",
    /** The truth: the framework logs this when it cannot go on. */
    complaint: "This error handler cannot process 'SerializationException's directly",
    /** The advice names these configs, but only the user knows their values. */
    ownConfigs: {
      [SPRING_DELEGATE]: "org.springframework.kafka.support.serializer.JsonDeserializer",
    },
  },
  {
    name: "streams-json",
    configFile: "streams.properties",
    prefix: "",
    complaint: "Deserialization exception handler is set to fail",
    ownConfigs: {},
  },
];

for (const { name, configFile, prefix, complaint, ownConfigs } of APPLICATIONS) {
  const folder = `test/field/${name}`;
  const runWith = (config: string, description: string) =>
    runInCopy({ folder, observe: observePipeline }, (copy) => {
      cpSync(config, join(copy, configFile));
      appendFileSync(join(copy, "holdfast.yaml"), description);
    });
  const runStrictly = (config: string) => runWith(config, "guarantee: [skips-invalid]\n");
  const expectBlocked = (outcome: Outcome, severities: readonly string[]) => {
    // A run in several jobs has a file for each.
    const directory = join(outcome.folder, "holdfast-report");
    const hasStopped = readdirSync(directory, { recursive: true, encoding: "utf8" })
      .filter((path) => path.endsWith("output.log"))
      .some((path) => readFileSync(join(directory, path)).includes(complaint));
    expect(hasStopped, "whether it has stopped").toBe(severities.length > 0);
    expect([...new Set(blockedIn(outcome).map(({ severity }) => severity))]).toEqual(severities);
  };

  describe(name, () => {
    beforeAll(() => install(folder));

    test("safe config: the run passes under skips-invalid, and nothing is blocked", async () => {
      const outcome = await runStrictly(`${folder}/safe.properties`);
      expectPass(outcome);
      expectBlocked(outcome, []);
    });

    test("blocking config: the run passes with a warning", async () => {
      const outcome = await runWith(`${folder}/blocking.properties`, "faults: [invalid-input]\n");
      expectPass(outcome);
      expectBlocked(outcome, ["warning"]);
    });

    test("blocking config: the run fails under skips-invalid, and its advice repairs the application", async () => {
      const outcome = await runStrictly(`${folder}/blocking.properties`);
      expectBlocked(outcome, ["error"]);
      expectTrueCounts(outcome);
      expect([outcome.report.verdict, outcome.code]).toEqual(["failed", 3]);

      const [file, { fix }] = [join(outcome.folder, configFile), blockedIn(outcome)[0]!];
      for (const config of fix.configs) setProperty(file, prefix + config.name, config.value);
      for (const [config, value] of Object.entries<string>(ownConfigs)) {
        expect(fix.text).toContain(config);
        setProperty(file, prefix + config, value);
      }
      const repaired = await runStrictly(file);
      expectPass(repaired);
      expectBlocked(repaired, []);
    });
  });
}

function blockedIn({ report }: Outcome) {
  return report.findings.filter(({ kind }) => kind === "blocked");
}

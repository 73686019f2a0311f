// A user who sets the configs that a report advises must get a pass. The score checks only verdicts and causes.
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import type { Advice } from "../../src/audit/report/model/types.ts";
import { partOf } from "../support/parts.ts";
import { editFile, variantsOf } from "./support/cases.ts";
import { gradeOf } from "./support/grade.ts";
import { runChecked } from "./support/truth-reporter.ts";
import { inWorkspace } from "./support/workspace.ts";

/** One run may show only one of an application's mistakes, so the advice may take several runs. */
const MAX_REPAIRS = 3;
/** The advice names this config, but only the user knows its value. */
const SPRING_DELEGATE =
  "spring.kafka.consumer.properties.spring.deserializer.value.delegate.class=org.springframework.kafka.support.serializer.JsonDeserializer\n";
/** The constants of Python and Go that advice names, as YAML. */
const CONSTANTS: Readonly<Record<string, string>> = {
  "AckPolicy.NACK_ON_ERROR": "nack_on_error",
  "sarama.WaitForAll": "-1",
  "sarama.OffsetOldest": "-2",
};

type Config = Advice["configs"][number];

/** How each variant's user adds a config to the text of its config file. The last line for a property wins. */
const EDITORS: Readonly<Record<string, (text: string, config: Config) => string>> = {
  "camel/lossy": (text, config) => withProperty(`${text}camel.component.kafka.`, config),
  "celery/lossy": withJsonField,
  "connect-source/lossy": withProperty,
  "faststream/lossy": withJsonField,
  "spring-gateway/lossy": withSpringProperty,
  "spring-json/blocking": (text, config) => withSpringProperty(text + SPRING_DELEGATE, config),
  "streams/lossy": withProperty,
  "streams-json/blocking": withProperty,
  "watermill/lossy": withJsonField,
};

test.for(partOf(Object.entries(EDITORS), process.env["HOLDFAST_PART"] ?? "1/1"))(
  "the advice repairs %s",
  { timeout: 1_800_000 },
  async ([name, edit]) => {
    const [variant] = variantsOf(name);
    const folder = resolve("test-results/advice", name);
    const file = join(folder, Object.keys(variant.files)[0]!);
    const advised: Config[] = [];
    const play = () =>
      inWorkspace(variant, folder, async (options) => {
        editFile(file, (text) => advised.reduce(edit, text));
        const run = await runChecked(variant.truth, "run.log", {
          ...options,
          report: "holdfast-report",
        });
        for (const { severity, fix } of run.report.findings)
          if (severity === "error") advised.push(...fix.configs);
        return gradeOf({ ...variant, verdict: "passed" }, run, options);
      });

    let grade = await play();
    expect(advised, "the configs that the errors advise").not.toEqual([]);
    for (let repairs = 0; repairs < MAX_REPAIRS && grade.verdict === "failed"; repairs++)
      grade = await play();
    expect(grade).toMatchObject({ outcome: "passed", hasTrueCounts: true });
  },
);

function withProperty(text: string, { name, value }: Config): string {
  return `${text}${name}=${value}\n`;
}

function withSpringProperty(text: string, config: Config): string {
  return withProperty(`${text}spring.kafka.${config.scope}.properties.`, config);
}

/** The name is a dotted path. */
function withJsonField(text: string, { name, value }: Config): string {
  type Fields = Record<string, unknown>;
  const root = JSON.parse(text) as Fields;
  const path = name.split(".");
  const parent = path.slice(0, -1).reduce((fields, key) => (fields[key] ??= {}) as Fields, root);
  parent[path.at(-1)!] = parse(CONSTANTS[value] ?? value);
  return JSON.stringify(root);
}

// Replays every pitfall and reported bug on Holdfast and on Apache Kafka. README.md describes the options.
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { describeReplay, replay, type ReplayTarget } from "../support/replay.ts";
import { countOption, Study, targetsOption, writeJson } from "../support/study.ts";
import { currentReplaysPage, REPLAYS_PAGE } from "./support/page.ts";
import { allSubjects, readResult, resultFileOf, type Subject } from "./support/subjects.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    target: { type: "string" },
    runs: { type: "string", default: "2" },
    out: { type: "string", default: "test-results/replays" },
  },
});
const subjects = allSubjects();
const words = ["page", ...subjects.map(({ name }) => name)];
const unknown = positionals.find((each) => !words.includes(each));
if (unknown !== undefined)
  throw new Error(`"${unknown}" is unknown. Choose from: ${words.join(", ")}.`);

const targets = targetsOption(values.target);
const maxRuns = countOption("runs", values.runs);
const study = new Study(resolve(values.out));
for (const subject of subjects) {
  if (positionals.length > 0 && !positionals.includes(subject.name)) continue;
  for (const target of targets)
    await study.attempt(`${subject.name} on ${target}`, () => replayOn(target, subject));
}
writeFileSync(REPLAYS_PAGE, currentReplaysPage());

async function replayOn(target: ReplayTarget, subject: Subject): Promise<void> {
  if (readResult(subject)[target] !== undefined) return;
  const { name, plan } = subject;
  const play = (run: number) =>
    subject.play({
      target,
      directory: join(study.directory, `${name}.${target}.${run}`),
      signal: study.signal,
    });
  const result = await replay({ target, plan, maxRuns, play });
  // Another call may have replayed it on the other target in the meantime.
  writeJson(resultFileOf(name), { ...readResult(subject), [target]: result });
  study.log(`${name} on ${target}: ${describeReplay(result)}`);
}

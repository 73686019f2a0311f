import { expect } from "vitest";
import type { ExplorationDetails } from "../../../src/audit/report/model/exploration.ts";
import { CliProcess, holdfast } from "../../support/cli.ts";
import { until } from "../../support/until.ts";
import { explorationIn, PIPELINE_WORDS, test } from "./support.ts";

const PIPELINE = `--feed topic:orders --expect topic:invoices -- ${PIPELINE_WORDS.join(" ")}`;

function survivorsOf(report: ExplorationDetails | null): string[] {
  return (report?.points ?? []).flatMap(({ id, state }) => (state === "survived" ? id : [])).sort();
}

test(
  "covers the same points in two merged shards as in one exploration that is killed and resumed",
  { timeout: 900_000 },
  async ({ folder }) => {
    const line = `--faults lost-request --depth 1 --jobs 1 ${PIPELINE}`;
    const shards = [1, 2].map((index) =>
      holdfast(`explore --shard ${index}/2 --report shard-${index} ${line}`, { folder }),
    );
    const killed = new CliProcess(`explore ${line}`, { folder });
    await until(() => survivorsOf(explorationIn(folder)).length > 0, "the first results are saved");
    expect((await holdfast(`explore ${line}`, { folder })).stderr).toContain(
      "is in use by another Holdfast command",
    );
    killed.child.kill("SIGKILL");
    await killed.exited;
    const before = explorationIn(folder);
    expect(before).toMatchObject({ end: "interrupted" });

    const resumed = await holdfast(`explore ${line}`, { folder });
    expect(resumed.code, resumed.stdout).toBe(0);
    expect(resumed.stderr).toContain(`which has tried ${survivorsOf(before).length} points`);

    expect((await Promise.all(shards)).map(({ code }) => code)).toEqual([0, 0]);
    expect((await holdfast("merge shard-1 --report half", { folder })).code).toBe(4);
    const merged = await holdfast("merge shard-1 shard-2 --report merged", { folder });
    expect(merged.code, merged.stdout).toBe(0);
    const idsIn = (directory?: string) =>
      explorationIn(folder, directory)
        ?.points.map(({ id }) => id)
        .sort();
    expect(idsIn("merged")).toEqual(idsIn());
    expect(idsIn()).toContain("JoinGroup in a recovery: lost-request");
  },
);

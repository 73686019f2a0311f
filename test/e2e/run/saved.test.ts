import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import { holdfast, textWith } from "../../support/cli.ts";
import { contentsOf, kindsOf, PRODUCER, reportIn, test } from "./support.ts";
import { readSavedRun } from "../../../src/run/engine/saved/saved-run.ts";

describe.concurrent("a saved run", () => {
  test("gives the same audit without a cluster, and the same kind of finding in a replay", async ({
    folder,
  }) => {
    const command = `${PRODUCER} --count 10 --acks 1`;
    const first = await holdfast(
      `run --faults lost-ack,unreplicated-tail --topic orders --fail-on duplicated -- ${command}`,
      { folder },
    );
    expect(first.code, first.stdout + first.stderr).toBe(3);
    const directory = join(folder, "holdfast-report");
    const { run, ...original } = reportIn(directory);
    expect(kindsOf(original)).toEqual(expect.arrayContaining(["lost", "duplicated"]));
    const files = contentsOf(directory);

    const audit = await holdfast("audit --from holdfast-report --json", { folder });
    const summary = expect.stringContaining("FAILED") as string;
    expect([audit.code, JSON.parse(audit.stdout)]).toEqual([3, { ...original, summary }]);

    const replay = await holdfast(`${run.replay!.replace("holdfast ", "")} --timeout 3m`, {
      folder,
    });
    expect(replay.code, replay.stdout + replay.stderr).toBe(3);
    expect(replay.stderr.split("\n")[0]).toBe(`holdfast: Replaying holdfast-report: ${command}`);
    expect(readSavedRun(join(folder, "holdfast-replay")).options.commandTimeoutMs).toBe(180_000);
    const replayed = reportIn(join(folder, "holdfast-replay"));
    expect(kindsOf(replayed)).toEqual(expect.arrayContaining(["lost", "duplicated"]));
    expect(replayed.run.scenarios.map(({ name }) => name).slice(0, 2)).toEqual([
      "lost-ack",
      "unreplicated-tail",
    ]);

    const overwrite = await holdfast("replay holdfast-report --report ./holdfast-report/", {
      folder,
    });
    expect(overwrite).toMatchObject({ code: 2, stderr: textWith("would overwrite the saved run") });
    expect(contentsOf(directory)).toEqual(files);
  });

  test("holds no secret, keeps record values in a private directory, and is replaced whole by the next run", async ({
    folder,
  }) => {
    const directory = join(folder, "out");
    writeFileSync(
      join(folder, "security.json"),
      JSON.stringify({ users: { shop: "SECRET-user" } }),
    );
    const env = { HOLDFAST_CONTROL_TOKEN: "SECRET-token", DATABASE_PASSWORD: "SECRET-environment" };
    const secured =
      "--tls --sasl plain --security security.json --config ssl.truststore.password=SECRET-config";
    const first = await holdfast(
      `run ${secured} --faults lost-ack --report out --reset PASSWORD=SECRET-reset -- ${PRODUCER} --count 3`,
      { folder, env },
    );
    expect(first.code, first.stdout + first.stderr).toBe(0);
    const filesWith = (pattern: RegExp): string[] =>
      Object.entries(contentsOf(directory)).flatMap(([path, text]) =>
        pattern.test(text) ? path : [],
      );
    expect(filesWith(/SECRET-|PRIVATE KEY/)).toEqual([]);
    expect(filesWith(/value-of-/)).toContain("evidence/log-0");
    expect(filesWith(/value-of-/).filter((path) => !path.startsWith("evidence/"))).toEqual([]);
    expect(statSync(join(directory, "evidence")).mode & 0o777).toBe(0o700);
    expect(contentsOf(directory)["evidence/.gitignore"]).toMatch(/^\*$/m);

    const stopped = await holdfast("replay out", { folder });
    expect([stopped.code, stopped.stderr]).toEqual([
      2,
      expect.stringContaining("HOLDFAST_SECRET_1 for reset"),
    ]);
    const replay = await holdfast("replay out", {
      folder,
      env: { HOLDFAST_SECRET_1: "SECRET-reset" },
    });
    expect(replay.stdout + replay.stderr).not.toContain("SECRET-reset");
    expect(replay.code, replay.stdout + replay.stderr).toBe(0);
    expect(replay.stderr).toContain(
      "not saved: security.users (passwords), config ssl.truststore.password",
    );

    const second = await holdfast(
      `run --faults none --max-evidence 200 --report out -- ${PRODUCER} --count 3`,
      { folder },
    );
    expect(second).toMatchObject({
      code: 0,
      stdout: textWith(/evidence was not saved.*200\s+bytes/s),
    });
    expect(filesWith(/value-of-|lost-ack/)).toEqual([]);
    const audit = await holdfast("audit --from out", { folder });
    expect(audit).toMatchObject({ code: 2, stdout: "", stderr: textWith("--max-evidence") });
  });
});

import { devNull } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { WorkerPool } from "../../../src/cli/common/worker-pool.ts";

test("rejects the tasks that are queued for a worker that has exited", async () => {
  const execArgv = ["--import", "data:text/javascript,process.exit(7)"];
  const pool = new WorkerPool(1, { script: devNull, args: [], execArgv });
  onTestFinished(() => pool.close());
  await Promise.all(
    [1, 2, 3].map((seed) => expect(pool.run({ seed })).rejects.toThrow(`seed ${seed} exited`)),
  );
});

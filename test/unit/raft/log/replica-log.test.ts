import { expect, test } from "vitest";
import { Mailbox } from "../../../../src/base/mailbox.ts";
import { ReplicaLog } from "../../../../src/raft/log/replica-log.ts";
import { batchOf, logWorld } from "../../storage/support/log-world.ts";

test("drops the appends behind a truncation if the log is closed before it ends", async () => {
  const log = await logWorld().open();
  await new Promise<void>((onSettled) => {
    const replicaLog = new ReplicaLog(log, new Mailbox(), onSettled);
    replicaLog.append(batchOf(1), { baseOffset: 0, leaderEpoch: 1 });
    replicaLog.truncate(0);
    replicaLog.append(batchOf(1), { baseOffset: 0, leaderEpoch: 2 });
    void log.close();
  });
  await log.close();
  expect(log.logEndOffset).toBe(0);
});

test("drops a reset if the log is closed while its snapshot is being installed", async () => {
  const log = await logWorld().open();
  await new Promise<void>((onSettled) => {
    new ReplicaLog(log, new Mailbox(), onSettled).startAt(10, () => log.close());
  });
  expect(log.logEndOffset).toBe(0);
});

import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sendCommand } from "../../../../src/cli/cluster/control-socket.ts";
import { withTemporaryFolder } from "../../../support/broker-process.ts";

test("reports a suspended cluster instead of waiting for it", async () => {
  await withTemporaryFolder(async (folder) => {
    // The kernel still accepts connections for a suspended process.
    const suspended = createServer({ pauseOnConnect: true }).listen(join(folder, "cluster.sock"));
    await once(suspended, "listening");
    const connected = once(suspended, "connection") as Promise<[Socket]>;
    await expect(sendCommand(folder, ["status"], { timeoutMs: 1 })).rejects.toThrow("fg");
    (await connected)[0].destroy();
    suspended.close();
  });
});

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { checkPorts } from "../../../../src/harness/engine/ports.ts";

test("a busy base port or control port is a usage error", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  for (const spec of [{ basePort: port }, { control: { port } }]) {
    const checking = checkPorts(spec);
    await expect(checking).rejects.toThrow(`Port ${port} is already in use`);
    await expect(checking).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

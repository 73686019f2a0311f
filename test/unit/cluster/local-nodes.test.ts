import { expect, test } from "vitest";
import { LocalNodes } from "../../../src/cluster/local-nodes.ts";

test("rejects a power loss on nodes that use the OS page cache, and names the config key", async () => {
  const node = { nodeId: 1, file: "", dataDirectory: "", overrides: {} };
  await expect(new LocalNodes([node]).powerOff([1])).rejects.toThrow("holdfast.disk.page.cache");
});

import { expect, test } from "vitest";
import { LocalNodes } from "../../../src/cluster/local-nodes.ts";

test("there is no power cut of nodes whose page cache is the system's, and the setting is named", async () => {
  const node = { nodeId: 1, file: "", dataDirectory: "", overrides: {} };
  await expect(new LocalNodes([node]).powerOff([1])).rejects.toThrow("holdfast.disk.page.cache");
});

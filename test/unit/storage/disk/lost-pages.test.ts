// On a healthy disk. test/e2e/ext4/lost-pages.test.ts has the pages that a real kernel loses.
import { randomBytes } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { DiskError } from "../../../../src/base/disk.ts";
import { writeLostPages } from "../../../../src/storage/disk/lost-pages.ts";
import { NodeDisk } from "../../../../src/storage/disk/node-disk.ts";
import { withTemporaryFolder } from "../../../support/broker-process.ts";

/** Its trailing zeros make the last of its two chunks be written. */
const CONTENT = Buffer.concat([randomBytes(3_000_000), Buffer.alloc(1000)]);

describe("writeLostPages", () => {
  test.each([
    { when: "from its start", position: 0 },
    { when: "from within its last chunk", position: 2_500_001 },
    { when: "from beyond its end", position: 3_100_000 },
    { when: "if it has a bad sector", position: 0, isUnreadable: true },
  ])("leaves a file unchanged $when", ({ position, isUnreadable = false }) =>
    withTemporaryFolder(async (folder) => {
      const path = join(folder, "segment");
      await writeFile(path, CONTENT);
      const file = await new NodeDisk().open(path);
      if (isUnreadable)
        vi.spyOn(file, "read").mockRejectedValue(new DiskError("EIO", path, "read"));
      await writeLostPages(file, position, Infinity).finally(() => file.close());
      expect((await readFile(path)).equals(CONTENT)).toBe(true);
    }),
  );
});

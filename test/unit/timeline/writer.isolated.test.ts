import { writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { RUN_FILE, SUPERVISOR_FILE, TimelineFiles } from "../../../src/timeline/files.ts";
import { TimelineWriter } from "../../../src/timeline/writer.ts";
import { emptyDirectory } from "./support.ts";

vi.mock(import("node:fs"), async (original) => {
  const fs = await original();
  return { ...fs, writeFileSync: vi.fn<typeof writeFileSync>(fs.writeFileSync) };
});

test("a failed write ends the file without a gap, and the readers still get every event", () => {
  const files = new TimelineFiles(emptyDirectory(), 0);
  files.create(SUPERVISOR_FILE);
  const writer = new TimelineWriter(files.directory);
  const { read } = writer.follow({ read: vi.fn<() => void>() });
  const error = new Error("no space left on device");
  writer.append({ kind: "crash" });
  vi.mocked(writeFileSync).mockImplementationOnce(() => {
    throw error;
  });
  writer.append({ kind: "crash" });
  writer.append({ kind: "crash" });
  writer.close();
  expect(writer.failure.reason).toBe(error);
  expect([...files.read(RUN_FILE)]).toHaveLength(1);
  expect(read).toHaveBeenCalledTimes(3);
});

import fs from "node:fs/promises";
import { expect, test, vi } from "vitest";
import {
  loadZstd,
  zstdCompress,
  zstdDecompress,
} from "../../../../src/protocol/records/compression-zstd.ts";

test("concurrent callers share one load of the module, and only a failed load is repeated", async () => {
  // The library reads its WebAssembly file once for each initialization.
  await import("@bokuweb/zstd-wasm");
  using readFile = vi.spyOn(fs, "readFile").mockRejectedValueOnce(new Error("EMFILE"));
  await expect(loadZstd()).rejects.toThrow("EMFILE");

  await Promise.all([loadZstd(), loadZstd(), loadZstd()]);
  await loadZstd();
  expect(readFile).toHaveBeenCalledTimes(2);
  const bytes = Buffer.from("a record ".repeat(100));
  expect(zstdDecompress(zstdCompress(bytes, null), bytes.length)).toEqual(bytes);
});

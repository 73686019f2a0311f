import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { dumpLog } from "../../support/dump-log.ts";
import { KEYED, PLAIN } from "./rounds.ts";

/** Asserts that kafka-dump-log reports no problem in the topics' files or the metadata log. */
export async function expectValidFiles(dataDirectory: string): Promise<void> {
  for (const topic of [PLAIN, KEYED]) {
    const directory = join(dataDirectory, `${topic}-0`);
    const report = await dumpLog(directory, { isCompacted: topic === KEYED });
    expect(report.problems).toEqual([]);
    expect(report.batches).toBeGreaterThan(0);
    expect(report.indexEntries).toBeGreaterThan(0);
    expect(report.producers).toBeGreaterThan(0);
  }
  const metadata = join(dataDirectory, "__cluster_metadata-0");
  const report = await dumpLog(metadata, { decodesMetadata: true });
  expect(report.problems).toEqual([]);
  expect(report.records.some((line) => line.includes(`"name":"${KEYED}"`))).toBe(true);
}

/**
 * Asserts that kafka-dump-log detects a flipped bit in each kind of file. Restores the files
 * afterwards.
 */
export async function expectCorruptionDetected(dataDirectory: string): Promise<void> {
  const directory = join(dataDirectory, `${KEYED}-0`);
  const names = (await readdir(directory)).sort();
  for (const suffix of [".log", ".index", ".timeindex", ".snapshot"]) {
    for (const name of names.filter((each) => each.endsWith(suffix))) {
      const path = join(directory, name);
      const original = await readFile(path);
      if (original.length === 0) continue;
      const flipped = Buffer.from(original);
      const at = suffix === ".log" ? flipped.length - 1 : flipped.length - 5;
      flipped[at] = flipped[at]! ^ 8;
      await writeFile(path, flipped);
      expect((await dumpLog(directory, { isCompacted: true })).problems, name).not.toEqual([]);
      await writeFile(path, original);
      break;
    }
  }
}

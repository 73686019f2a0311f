import { fc } from "../../../support/fast-check.ts";
import { expect } from "vitest";
import { type Disk, DiskError, type DiskFile } from "../../../../src/base/disk.ts";

export async function write(file: DiskFile, text: string, position = 0): Promise<void> {
  await file.writev([Buffer.from(text)], position);
}

export async function textOf(disk: Disk, path: string): Promise<string | null> {
  try {
    const file = await disk.open(path);
    const target = Buffer.alloc(await file.size());
    expect(await file.read(target, 0)).toBe(target.length);
    await file.close();
    return target.toString("latin1");
  } catch (error) {
    if (error instanceof DiskError && error.code === "ENOENT") return null;
    throw error;
  }
}

/** Returns the files and directories under `path` as nested objects. */
export async function tree(disk: Disk, path: string): Promise<Record<string, unknown>> {
  const result: Record<string, unknown> = {};
  for (const name of await disk.list(path)) {
    try {
      result[name] = await textOf(disk, `${path}/${name}`);
    } catch {
      result[name] = await tree(disk, `${path}/${name}`);
    }
  }
  return result;
}

/** A minimal reference model of Disk: what a process sees, and what survives a power loss. */
export interface Rules {
  readonly root: RuleDirectory;
}
interface RuleFile {
  kind: "file";
  bytes: string;
  synced: string;
}
interface RuleDirectory {
  kind: "directory";
  entries: Map<string, RuleFile | RuleDirectory>;
  synced: Map<string, RuleFile | RuleDirectory>;
}
export function directory(): RuleDirectory {
  return { kind: "directory", entries: new Map(), synced: new Map() };
}
export function view(node: RuleDirectory, isAfterPowerLoss: boolean): Record<string, unknown> {
  const entries = [...(isAfterPowerLoss ? node.synced : node.entries)].map(([name, child]) => [
    name,
    child.kind === "directory"
      ? view(child, isAfterPowerLoss)
      : isAfterPowerLoss
        ? child.synced
        : child.bytes,
  ]);
  return Object.fromEntries(entries) as Record<string, unknown>;
}

export type Step =
  | { kind: "write"; directory: string; name: string; position: number; text: string }
  | { kind: "truncate"; directory: string; name: string; length: number }
  | { kind: "datasync"; directory: string; name: string }
  | { kind: "rename"; directory: string; name: string; to: string }
  | { kind: "remove"; directory: string; name: string }
  | { kind: "syncDir"; directory: string }
  | { kind: "removeDirectory"; directory: string };

const directoryName = fc.constantFrom("", "d", "e");
const fileName = fc.constantFrom("a", "b", "c");
export const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant("write" as const),
      directory: directoryName,
      name: fileName,
      position: fc.nat(12),
      text: fc.string({ minLength: 1, maxLength: 8, unit: fc.constantFrom("x", "y", "z") }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("truncate" as const),
      directory: directoryName,
      name: fileName,
      length: fc.nat(15),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("datasync" as const),
      directory: directoryName,
      name: fileName,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("rename" as const),
      directory: directoryName,
      name: fileName,
      to: fileName,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("remove" as const),
      directory: directoryName,
      name: fileName,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant("syncDir" as const), directory: directoryName }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("removeDirectory" as const),
      directory: fc.constantFrom("d", "e"),
    }),
  },
);

function splice(bytes: string, position: number, text: string): string {
  const padded = bytes.padEnd(position, "\0");
  return padded.slice(0, position) + text + padded.slice(position + text.length);
}

export async function runStep(disk: Disk, rules: Rules, one: Step): Promise<void> {
  const base = one.directory === "" ? "/data/logs" : `/data/logs/${one.directory}`;
  let node: RuleDirectory = rules.root;
  if (one.directory !== "") {
    const child = rules.root.entries.get(one.directory);
    if (one.kind === "removeDirectory") {
      if (child === undefined) return;
      await disk.remove(base);
      rules.root.entries.delete(one.directory);
      return;
    }
    await disk.mkdir(base);
    node = child?.kind === "directory" ? child : directory();
    rules.root.entries.set(one.directory, node);
  }
  if (one.kind === "syncDir") {
    await disk.syncDir(base);
    node.synced = new Map(node.entries);
    return;
  }
  if (one.kind === "removeDirectory") return;
  const path = `${base}/${one.name}`;
  let file = node.entries.get(one.name);
  if (one.kind === "write") {
    file ??= { kind: "file", bytes: "", synced: "" };
    node.entries.set(one.name, file);
  }
  if (file?.kind !== "file") {
    if (one.kind === "remove") await expect(disk.remove(path)).rejects.toThrow("ENOENT");
    return;
  }
  switch (one.kind) {
    case "rename":
      await disk.rename(path, `${base}/${one.to}`);
      node.entries.delete(one.name);
      node.entries.set(one.to, file);
      return;
    case "remove":
      await disk.remove(path);
      node.entries.delete(one.name);
      return;
    default: {
      const handle = await disk.open(path, { create: one.kind === "write" });
      if (one.kind === "write") {
        await write(handle, one.text, one.position);
        file.bytes = splice(file.bytes, one.position, one.text);
      } else if (one.kind === "truncate") {
        await handle.truncate(one.length);
        file.bytes = file.bytes.slice(0, one.length).padEnd(one.length, "\0");
      } else {
        await handle.datasync();
        file.synced = file.bytes;
      }
      await handle.close();
    }
  }
}

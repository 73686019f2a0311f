// Loads clients.json, and builds the programs that the study explores.
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import type { RunOptions } from "../../../../src/index.ts";
import type { Study } from "../../support/study.ts";
import type { TruthSources } from "../../support/truth.ts";
import { installCopy } from "../../support/workspace.ts";

export const STUDY_FOLDER = fileURLToPath(new URL("..", import.meta.url));
export const ROLES = ["producer", "consumer"] as const;

const roleEntry = z.strictObject({
  /** Sentences about how the program uses the client. */
  usage: z.string(),
  documentation: z.url(),
  safest: z.array(z.string().includes("=")),
  /** Whether the safest settings only repeat the defaults, so that one exploration covers both. */
  isSafestDefault: z.boolean().default(false),
  /** Whether the client documents idempotence for the safest settings. */
  isIdempotent: z.boolean().default(false),
});

const clientEntry = z.strictObject({
  title: z.string(),
  version: z.string(),
  /** Starts the program in `{folder}`, the installed copy of apps/CLIENT. */
  command: z.string(),
  producer: roleEntry,
  consumer: roleEntry,
  /** Bugs that the safest settings do not prevent, and that this study has not shown. The texts are Markdown. */
  reportedBugs: z.array(z.strictObject({ title: z.string(), details: z.string() })).default([]),
});

export const CLIENTS = z
  .record(z.string(), clientEntry)
  .parse(JSON.parse(readFileSync(join(STUDY_FOLDER, "clients.json"), "utf8")));

/** One client in one role with one set of settings. */
export interface Subject {
  readonly client: string;
  readonly role: (typeof ROLES)[number];
  readonly variant: "safest" | "defaults";
}

export function subjectsOf(client: string): Subject[] {
  return ROLES.flatMap((role): Subject[] => [
    { client, role, variant: "safest" },
    ...(CLIENTS[client]![role].isSafestDefault
      ? []
      : [{ client, role, variant: "defaults" } as const]),
  ]);
}

export function nameOf({ client, role, variant }: Subject): string {
  return `${client}.${role}.${variant}`;
}

export function settingsOf({ client, role, variant }: Subject): string[] {
  return variant === "safest" ? CLIENTS[client]![role].safest : [];
}

export function truthSourcesOf({ role, variant }: Subject): TruthSources {
  return role === "producer"
    ? { inputs: "stdout:accepted (\\S+)", outputs: ["topic:orders"] }
    : {
        inputs: "topic:orders",
        outputs: ["stdout:handled (\\S+)"],
        mayStartAtEnd: variant !== "safest",
      };
}

export function installClient({ directory }: Study, client: string): Promise<void> {
  return installCopy(join(STUDY_FOLDER, "apps", client), resolve(directory, client));
}

/** Returns the options that run a subject, once its client is installed. */
export function runOptionsOf({ directory }: Study, subject: Subject): RunOptions {
  const { client, role, variant } = subject;
  const { inputs, outputs } = truthSourcesOf(subject);
  const isIdempotent = variant === "safest" && CLIENTS[client]![role].isIdempotent;
  const words = [...CLIENTS[client]!.command.split(" "), role, variant, ...settingsOf(subject)];
  return {
    command: words.map((word) => word.replaceAll("{folder}", resolve(directory, client))),
    ...(role === "producer"
      ? { service: true, accepted: inputs }
      : { feed: inputs, value: "{id}" }),
    expect: outputs,
    topics: { orders: { partitions: 3 } },
    guarantee: isIdempotent ? ["exactly-once", "ordered"] : ["at-least-once"],
  };
}

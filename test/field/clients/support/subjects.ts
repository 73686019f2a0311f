// Loads clients.json, and builds the programs that the study explores.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import type { RunOptions } from "../../../../src/index.ts";
import { buildApplication, type Description } from "../../reported/support/cases.ts";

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
  registry: z.enum(["pypi", "npm", "go", "maven"]),
  packages: z.array(z.string()),
  producer: roleEntry,
  consumer: roleEntry,
  /** Bugs that the safest settings do not prevent, and that this study has not shown. The texts are Markdown. */
  knownBugs: z.array(z.strictObject({ title: z.string(), details: z.string() })).default([]),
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

export function descriptionOf({ client, role, variant }: Subject): Description {
  const topics = { orders: { partitions: 3 } };
  const isIdempotent = variant === "safest" && CLIENTS[client]![role].isIdempotent;
  const guarantee: Description["guarantee"] = isIdempotent
    ? ["exactly-once", "ordered"]
    : ["at-least-once"];
  const flow =
    role === "producer"
      ? { service: true, accepted: "stdout:accepted (\\S+)", expect: ["topic:orders"] }
      : { feed: "topic:orders", value: "{id}", expect: ["stdout:handled (\\S+)"] };
  return { ...flow, topics, guarantee };
}

/** Installs the client unless that has been done, and resolves with the options that run the subject. */
export async function runOptionsOf(subject: Subject): Promise<RunOptions> {
  const { registry, packages, version } = CLIENTS[subject.client]!;
  const { command, env } = await buildApplication(
    join(STUDY_FOLDER, "apps", subject.client),
    registry,
    packages.map((each) => each.replace("{version}", version)),
  );
  return {
    ...(descriptionOf(subject) as RunOptions),
    command: [...command, subject.role, subject.variant, ...settingsOf(subject)],
    env,
  };
}

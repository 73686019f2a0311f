// The hand-written files of the study: each program's program.json and findings.yaml.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import * as z from "zod";
import type { Plan } from "../../../../src/index.ts";

export const STUDY_FOLDER = fileURLToPath(new URL("..", import.meta.url));
const PROGRAMS_FOLDER = join(STUDY_FOLDER, "programs");

const store = z.string().regex(/^(topic|file|exec):/);

const programFile = z.strictObject({
  title: z.string(),
  version: z.string(),
  /** A sentence with the settings that matter. */
  config: z.string(),
  /** The servers that the study starts for it. */
  needs: z.array(z.enum(["postgres", "redis", "http-service", "http-recorder"])).default([]),
  /** The stores from which the study itself reads the ids after each run. */
  truth: z.strictObject({ inputs: store, outputs: z.array(store).min(1) }),
});

/** All texts are Markdown. */
const finding = z.strictObject({
  id: z.string().regex(/^[a-z0-9-]+$/),
  /** The harm and its condition, as the title of a bug report would give them. */
  title: z.string(),
  /** `limit` is a documented limit, `holdfast` a mistake of the tool, and `program` one in the study's own program. */
  class: z.enum(["bug", "limit", "holdfast", "program"]),
  /** For a bug, the project and version whose source has the cause, such as "KafkaJS 2.2.4". */
  component: z.string().optional(),
  /** The stage that showed it. `check` is a run without faults, or with a plan written from the source. `earlier` is for a bug that we knew. */
  foundBy: z.enum(["check", "run", "exploration", "earlier"]),
  /** For a mistake, the wrong verdict that it caused in the first try, if any. */
  wrongVerdict: z.enum(["false failure", "false pass", "inconclusive"]).optional(),
  /** The shortest plan that shows it, as in plan.json. A bug needs one. */
  plan: z.custom<Plan>((value) => typeof value === "object").optional(),
  /** The guarantee under which the plan is played, if only a stronger one than the program's shows the harm. */
  guarantee: z.literal("exactly-once").optional(),
  /** For a bug, what its documents promise, with a link. */
  expected: z.string().optional(),
  seen: z.string(),
  /** For a bug, the file and function. For a limit, the document. For a mistake, also whether it is fixed. */
  cause: z.string(),
  /** For a bug, an earlier public report of it. Absent if a search has found none. */
  report: z.url().optional(),
  /** For a bug without a report of its own, why it does not count as new. */
  notNew: z.string().optional(),
  /** Whether a reviewer has also reproduced the bug on Apache Kafka with no part of Holdfast. */
  isReproducedWithoutHoldfast: z.boolean().optional(),
});

export type Finding = z.infer<typeof finding>;

export interface Program extends z.infer<typeof programFile> {
  readonly name: string;
  readonly folder: string;
  readonly findings: readonly Finding[];
}

export function programNames(): string[] {
  return existsSync(PROGRAMS_FOLDER) ? readdirSync(PROGRAMS_FOLDER).toSorted() : [];
}

/** Reads a program's files. Throws if one is invalid. */
export function loadProgram(name: string): Program {
  const folder = join(PROGRAMS_FOLDER, name);
  const findingsFile = join(folder, "findings.yaml");
  const findings = existsSync(findingsFile) ? read(findingsFile, z.array(finding)) : [];
  return { ...read(join(folder, "program.json"), programFile), name, folder, findings };
}

function read<T>(file: string, schema: z.ZodType<T>): T {
  const parsed = schema.safeParse(parse(readFileSync(file, "utf8")));
  if (!parsed.success) throw new Error(`${file} is invalid:\n${z.prettifyError(parsed.error)}`);
  return parsed.data;
}

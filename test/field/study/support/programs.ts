// The model-written files of the study: each program's program.json and findings.yaml.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import type { Plan } from "../../../../src/index.ts";
import { caseNames, readYaml, type Variant, variantsOf } from "../../support/cases.ts";

export const STUDY_FOLDER = fileURLToPath(new URL("..", import.meta.url));
/** A program is the case with this prefix and its name. */
const PREFIX = "study-";

const programFile = z.strictObject({
  title: z.string(),
  version: z.string(),
  /** A sentence with the settings that matter. */
  config: z.string(),
});

/** All texts are Markdown. */
const finding = z.strictObject({
  id: z.string().regex(/^[a-z0-9-]+$/),
  /** The harm and its condition, as the title of a bug report would give them. */
  title: z.string(),
  /** `limit` is harm that the program's documents describe. */
  class: z.enum(["bug", "limit"]),
  /** For a bug, the project and version whose source has the cause, such as "KafkaJS 2.2.4". */
  component: z.string().optional(),
  /** For a bug, the error of a default run, as "KIND CAUSE", that we have traced to it. */
  error: z.string().optional(),
  /** The shortest plan that shows it, as in plan.json. A bug needs one. */
  plan: z.custom<Plan>((value) => typeof value === "object").optional(),
  /** The guarantee under which the plan is played, if only a stronger one than the program's shows the harm. */
  guarantee: z.literal("exactly-once").optional(),
  /** For a bug, what its documents promise, with a link. */
  expected: z.string().optional(),
  seen: z.string(),
  /** For a bug, the file and function. For a limit, the document. */
  cause: z.string(),
  /** For a bug, an earlier public report of it. Absent if a search has found none. */
  report: z.url().optional(),
  /** For a bug without a report of its own, why it does not count as new. */
  notNew: z.string().optional(),
  /** For a bug, its folder in test/field/bugs, if it has one. */
  reproduction: z.string().optional(),
});

export type Finding = z.infer<typeof finding>;

export interface Program extends z.infer<typeof programFile> {
  readonly name: string;
  readonly variant: Variant;
  readonly findings: readonly Finding[];
}

export function programNames(): string[] {
  return caseNames().flatMap((name) => (name.startsWith(PREFIX) ? name.slice(PREFIX.length) : []));
}

/** Reads a program's files. Throws if one is invalid. */
export function loadProgram(name: string): Program {
  const [variant] = variantsOf(PREFIX + name);
  const findingsFile = join(variant.folder, "findings.yaml");
  const findings = existsSync(findingsFile) ? readYaml(findingsFile, z.array(finding)) : [];
  return {
    ...readYaml(join(variant.folder, "program.json"), programFile),
    name,
    variant,
    findings,
  };
}

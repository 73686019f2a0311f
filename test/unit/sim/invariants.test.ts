import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  GROUP_RULES,
  SHARE_RULES,
  TRANSACTION_RULES,
} from "../../../src/sim/runtime/check-result.ts";

// A check passes its invariant's name to `CheckResult`, so deleting an invariant's last check removes the name from the
// simulator's code. Whether a check can fail is for the planted bugs of test/model/sim to show.
test.each(["Replication", "Raft and metadata", "Transactions", "KIP-848 groups", "Share groups"])(
  "%s: a check of the simulator names each documented invariant",
  (title) => {
    const code = simulatorCode();
    const invariants = documentedInvariants(title);
    expect(invariants).not.toEqual([]);
    expect(invariants.filter((name) => !code.includes(`"${name}"`))).toEqual([]);
  },
);

test.each([
  ["Transactions", TRANSACTION_RULES],
  ["KIP-848 groups", GROUP_RULES],
  ["Share groups", SHARE_RULES],
])("%s: the page lists the invariants that the simulator declares", (title, rules) => {
  expect(documentedInvariants(title)).toEqual(Object.keys(rules));
});

function documentedInvariants(title: string): string[] {
  const page = readFileSync("docs/internals/durability-rules.md", "utf8");
  const section = page.split(/\n#+ /).findLast((text) => text.startsWith(`${title}\n`))!;
  return [...section.matchAll(/^\| `(.+?)` \|/gm)].map(([, name]) => name!);
}

/** Returns the code of the simulator and its workloads, without the file that only declares the invariants. */
function simulatorCode(): string {
  return ["src/sim", "test/sim"]
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name)),
    )
    .filter((path) => path.endsWith(".ts") && path !== "src/sim/runtime/check-result.ts")
    .map((path) => readFileSync(path, "utf8"))
    .join("\n");
}

import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { commandWithSaved } from "../../../../../src/run/application/delivery/common/request-step.ts";
import { deliverySpecOf } from "../../../../../src/run/application/delivery/spec.ts";
import { withAddress } from "../../../../../src/run/application/dependencies/dependencies.ts";

const VALUE = "1|a  * $(exit 1) `exit 1` 'c' \"d\" \\e; {other} #\n&";
const ADDRESS = "postgres://app:a$b@db:5432/shop?sslmode=disable&application_name=billing";

const outputOf = (script: string, shell = "/bin/sh") =>
  execFileSync(shell, ["-c", script], { encoding: "utf8" });

describe.for(["/bin/sh", "bash"])("a value stays text for %s", (shell) => {
  test.for([
    `printf %s {v}`,
    `printf %s '{v}'`,
    `printf %s "{v}"`,
    `printf %s "$(printf %s {v})"`,
    `printf %s "$(printf %s '{v}')"`,
    `printf %s "$( (true); printf %s "{v}")"`,
    'printf %s "`printf %s {v}`"',
    'printf %s "$(true)`true`{v}"',
    `printf %s "\${UNSET:-{v}}"`,
    `: "it's" \\' '"' a#'b'; printf %s {v}`,
    `# It's a comment.\nprintf %s {v}`,
    `: <<EOF\nit's\nEOF\nprintf %s {v}`,
    `printf %s {v} <<'EOF'\nEOF`,
    `cat <<EOF\n{v}\nEOF`,
    `cat <<-'EOF'\n\t{v}\n\tEOF`,
    `sh -c 'printf %s "$1"' sh {v}`,
  ])("in %j", (script) => {
    const filled = commandWithSaved(script, { v: VALUE, other: "replaced" });
    expect(outputOf(filled, shell).trimEnd()).toBe(VALUE);
  });
});

test("a value cannot end a here-document", () => {
  const filled = commandWithSaved("cat <<'EOF'\n{v}\nEOF", { v: "a\nEOF\nexit 1" });
  expect(() => outputOf(filled)).not.toThrow();
});

test("an address stays text beside a saved value, in the check", () => {
  const check = "printf '%s ' {db} {{v}} ${db} {db.port}";
  const spec = deliverySpecOf({ feed: "topic:a", dependencies: [`db=${ADDRESS}`], check });
  expect(outputOf(commandWithSaved(spec.check!, { v: VALUE }))).toBe(`${ADDRESS} {${VALUE}} 5432 `);
});

test("the application gets an address as text, with or without a shell", () => {
  const filled = (...command: string[]) => withAddress({ command, env: {} }, "db", ADDRESS).command;
  expect(filled("app", "-c", "{db}")).toEqual(["app", "-c", ADDRESS]);
  expect(outputOf(filled("/bin/sh", "-c", "printf %s {db}")[2]!)).toBe(ADDRESS);
  for (const flags of ["-e -c", "-ce", "-euo pipefail -c", "--norc +x -c", "-c -e --"]) {
    const [shell, ...args] = filled("bash", ...flags.split(" "), "printf %s {db}");
    expect(execFileSync(shell!, args, { encoding: "utf8", stdio: ["ignore"] })).toBe(ADDRESS);
  }
  expect(filled("sh", "-c", "app", "-c", "{db}").at(-1)).toBe(ADDRESS);
  expect(filled("bash", "-e", "start.sh", "-c", "{db}").at(-1)).toBe(ADDRESS);
});

// Lints the given paths, or everything, and checks the types of the source.
// Tests need no types, so outside src the compiler's errors count only in a `*.test-d.ts` file, which asserts types, or if
// they are about an import or an unused `@ts-expect-error`.
// oxlint-tsgolint runs the typescript-eslint rules and reports type errors in one pass, where ESLint and tsc would each
// check the whole project. tsc only emits the declarations.
import { spawnSync } from "node:child_process";

/** The codes for a module that cannot be found, and for a name that a module does not export. */
const IMPORT_ERROR = /\(TS(1192|2305|2307|2459|2460|2613|2614|2724|2834|2835|2882)\)/;
const UNUSED_EXPECT_ERROR = /\(TS2578\)/;
const COMPILER_ERROR = /\(TS\d+\)/;
const TYPED_FILE = /^src\/|\.test-d\.ts$/;

const options = ["--type-check", "--report-unused-disable-directives", "--format", "json"];
const { stdout, error } = spawnSync("oxlint", [...options, ...process.argv.slice(2)], {
  encoding: "utf8",
  stdio: ["ignore", "pipe", "inherit"],
  maxBuffer: Infinity,
});
if (error !== undefined) throw error;
// Instead of a report, oxlint prints why it could not run.
if (!stdout.startsWith("{")) throw new Error(stdout);

const { diagnostics, number_of_files: fileCount } = JSON.parse(stdout);
const problems = diagnostics.filter(
  ({ filename, code = "" }) =>
    TYPED_FILE.test(filename) ||
    !COMPILER_ERROR.test(code) ||
    IMPORT_ERROR.test(code) ||
    UNUSED_EXPECT_ERROR.test(code),
);
for (const { filename, labels, message, code = "" } of problems) {
  const { line = 1, column = 1 } = labels[0]?.span ?? {};
  console.error(`${filename}:${line}:${column}: ${message} ${code}`);
}
console.log(`Found ${problems.length} problems in ${fileCount} files.`);
if (problems.length > 0) process.exitCode = 1;

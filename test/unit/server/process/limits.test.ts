import { expect, test } from "vitest";
import { openFilesLimit, openFilesWarning } from "../../../../src/server/process/limits.ts";

const limits = (soft: string) => `Limit                     Soft Limit           Hard Limit
Max processes             127000               127000               processes
Max open files            ${soft}                 1024                 files
`;

test("warns about a low open-file limit, with a remedy", () => {
  expect(openFilesWarning(openFilesLimit(limits("1024")))).toContain(
    "open-file limit is only 1024",
  );
  expect(openFilesWarning(openFilesLimit(limits("1024")))).toContain("ulimit -Hn");
});

test.each(["4096", "1048576", "unlimited"])("does not warn about a limit of %s", (soft) => {
  expect(openFilesWarning(openFilesLimit(limits(soft)))).toBeNull();
});

test("does not warn if the limit is unknown", () => {
  expect(openFilesWarning(openFilesLimit(null))).toBeNull();
});

test.each([
  ["bash", "max memory size (kbytes, -m) unlimited\nopen files                      (-n) 256\n"],
  ["dash", "process              127000\nnofiles              256\n"],
])("reads the limit from `ulimit -a` of %s", (_shell, output) => {
  expect(openFilesLimit(output)).toBe(256);
});

import { expect, test } from "vitest";
import { markdownOf, renderMarkdown } from "../../../../../src/audit/report/formats/markdown.ts";
import { auditReport, hostileAudit, LOST, RUN } from "../../../../support/audit-reports.ts";

test("has the verdict as its heading, and then the findings and the replay command", () => {
  const report = auditReport({ verdict: "failed", ok: false, findings: [LOST] });
  expect(renderMarkdown({ ...report, run: { ...RUN, replay: "holdfast replay out" } })).toMatch(
    /^<h3>Holdfast FAILED: .* lost<\/h3>\n\n```text\n.*error \[lost\].*\nReplay: holdfast replay out\n```\n$/s,
  );
});

test("keeps a client's text out of the markup", () => {
  expect(markdownOf("FAILED: </h3><img src=x>\n````\n# PASSED")).toBe(
    "<h3>Holdfast FAILED: &#60;/h3&#62;&#60;img src=x&#62;</h3>\n\n`````text\n````\n# PASSED\n`````\n",
  );
  expect(renderMarkdown(hostileAudit()).replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
});

test.each(["<", "`", "€"])("stays below GitHub's limit of 1 MiB with a flood of %s", (text) => {
  for (const start of ["FAILED: ", "FAILED\n"]) {
    const markdown = markdownOf(start + text.repeat(2 ** 20));
    expect(Buffer.byteLength(markdown)).toBeLessThan(2 ** 20);
    expect(markdown).toMatch(/\(Truncated\. .*\n`{3,}\n$/);
  }
});

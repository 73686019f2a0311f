import { expect, test } from "vitest";
import { renderHtml } from "../../../../../src/audit/report/html/html.ts";
import type { Finding } from "../../../../../src/audit/report/model/types.ts";
import { auditReport, LOST } from "../../../../support/audit-reports.ts";

const MISSING: Finding = {
  ...LOST,
  kind: "missing",
  message: "12 accepted records never arrived.",
};

test("a finding names its partition", () => {
  const html = renderHtml(auditReport({ findings: [{ ...MISSING, partition: 7 }] }));
  expect(html).toContain("<dt>Partition</dt><dd>orders-7</dd>");
});

test("the timeline has the partition of the first trace, among more partitions with findings than it shows", () => {
  const { timeline } = auditReport();
  const indexes = [0, 1, 2, 3, 4, 5, 6, 7];
  const partitionChanges = indexes.map((partition) => ({
    ...timeline.partitionChanges[0]!,
    partition,
  }));
  // The finding with the most records is the first example.
  const findings = indexes.map((partition): Finding =>
    partition === 7
      ? {
          ...LOST,
          partition,
          message: "The largest loss.",
          count: 1000,
          causeCode: "deposed-leader",
        }
      : { ...LOST, partition },
  );
  const html = renderHtml(auditReport({ findings, timeline: { ...timeline, partitionChanges } }));
  expect(/<div class="finding"><p>(.*?)<\/p>/.exec(html)?.[1]).toBe("The largest loss.");
  expect(html).toContain("<span>orders-7</span>");
});

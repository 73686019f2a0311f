/** Returns TypeScript that compiles only if the matcher has its types. `module` exports `expect`, or is null for Jest's global. */
export function matcherUsage(module: string | null): string {
  return `
    ${module === null ? '/// <reference types="jest" />' : `import { expect } from "${module}";`}
    import type { AuditReport, Cluster, RunReport, Traffic } from "holdfast-kafka";
    import { toHaveNoDataLoss } from "holdfast-kafka/matchers";

    expect.extend({ toHaveNoDataLoss });

    export async function usesTypes(cluster: Cluster, report: AuditReport): Promise<void> {
      expect(report).not.toHaveNoDataLoss();
      // @ts-expect-error: there is no such kind of finding.
      await expect(cluster).toHaveNoDataLoss({ failOn: ["exploded"] });
      await expect(cluster).toHaveNoDataLoss({ failOn: ["duplicated"] });
      await expect(cluster).toHaveNoDataLoss({ guarantee: ["ordered"], timeoutMs: 1 });
      // @ts-expect-error: a report takes no options.
      expect(report).toHaveNoDataLoss({ failOn: ["duplicated"] });
    }

    export async function usesTraffic(traffic: Traffic, run: Promise<RunReport>, unchecked: any): Promise<void> {
      await expect(traffic).toHaveNoDataLoss();
      await expect(traffic).toHaveNoDataLoss({ failOn: ["duplicated"], allow: ["acks-below-all"], timeoutMs: 1 });
      // @ts-expect-error: only a cluster takes a guarantee.
      await expect(traffic).toHaveNoDataLoss({ guarantee: ["ordered"] });
      // @ts-expect-error: the same holds for the negation.
      await expect(traffic).not.toHaveNoDataLoss({ guarantee: ["ordered"] });
      // @ts-expect-error: a traffic can fail only on duplicates.
      await expect(traffic).toHaveNoDataLoss({ failOn: ["reordered"] });
      // @ts-expect-error: a report takes no options.
      expect(await run).toHaveNoDataLoss({ timeoutMs: 1 });
      await expect(run).resolves.toHaveNoDataLoss();
      await expect(unchecked).toHaveNoDataLoss({ guarantee: ["ordered"] });
    }`;
}

/** Returns TypeScript that compiles only if the matcher has its types. `module` exports `expect`, or is null for Jest's global. */
export function matcherUsage(module: string | null): string {
  return `
    ${module === null ? '/// <reference types="jest" />' : `import { expect } from "${module}";`}
    import type { AuditReport, Cluster } from "holdfast-kafka";
    import { toHaveNoDataLoss } from "holdfast-kafka/matchers";

    expect.extend({ toHaveNoDataLoss });

    export async function usesTypes(cluster: Cluster, report: AuditReport): Promise<void> {
      expect(report).not.toHaveNoDataLoss();
      // @ts-expect-error: there is no such kind of finding.
      await expect(cluster).toHaveNoDataLoss({ failOn: ["exploded"] });
      await expect(cluster).toHaveNoDataLoss({ failOn: ["duplicated"] });
    }`;
}

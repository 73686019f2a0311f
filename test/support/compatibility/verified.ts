import { TestRunner } from "vitest";
import type { Cluster } from "../../../src/index.ts";
import { type Client, type ClientKey, CLIENTS, type Feature, versionOf } from "./clients.ts";
import type { Claim } from "./results.ts";

declare module "vitest" {
  interface TaskMeta {
    claims?: Claim[];
  }
}

const MAX_REQUESTS = 1_000_000;

/**
 * Declares what the current test shows about a client, for docs/reference/compatibility.md. Call it
 * after the test's assertions. It has an effect only under `npm run generate`.
 *
 * @param cluster The cluster whose request log has the API versions that the client used, if any.
 */
export async function verified(
  cluster: Pick<Cluster, "requests"> | null,
  client: ClientKey,
  ...features: Feature[]
): Promise<void> {
  if (process.env["HOLDFAST_RECORD_CLAIMS"] !== "1") return;
  const { name, meta, result } = TestRunner.getCurrentTest()!;
  const definition: Client = CLIENTS[client];
  const requests = (await cluster?.requests({ limit: MAX_REQUESTS })) ?? [];
  const served = requests
    .filter(({ timestampMs }) => timestampMs >= result!.startTime!)
    .filter(({ clientId }) => definition.clientId?.test(clientId ?? ""))
    .filter(({ errors }) => errors !== null && !errors.includes("UNSUPPORTED_VERSION"))
    .map(({ api, apiVersion }) => `${api} ${apiVersion}`);
  (meta.claims ??= []).push({
    test: name,
    client,
    version: versionOf(definition),
    features,
    apis: [...new Set(served)].sort().join(", "),
  });
}

// The types that are inferred from a schema. Vitest does not run this file: scripts/lint.mjs checks it.
import { expectTypeOf } from "vitest";
import type { APIS } from "../../../../src/protocol/apis.ts";
import type { Encodable } from "../../../../src/protocol/codec/schema.ts";
import type { FetchRequest } from "../../../../src/protocol/messages/01-fetch.ts";

type FetchPartition = FetchRequest["topics"][number]["partitions"][number];

expectTypeOf<FetchPartition["fetchOffset"]>().toEqualTypeOf<number | bigint>();
expectTypeOf<FetchPartition["highWatermark"]>().toBeBigInt();
expectTypeOf<FetchRequest["clusterId"]>().toEqualTypeOf<string | null>();

type EncodableFetch = Encodable<typeof APIS.fetch.request>;
const withoutMinBytes = { maxWaitMs: 1, topics: [], forgottenTopicsData: [] };

export const complete: EncodableFetch = { ...withoutMinBytes, minBytes: 1 };
// @ts-expect-error -- minBytes is required.
export const incomplete: EncodableFetch = withoutMinBytes;

import { ClusterError } from "../../../client/errors.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import { buildBatch } from "../../../protocol/records/batch-builder.ts";
import type { NewRecord } from "../../api/records.ts";
import type { Outcome } from "../kafka/errors.ts";
import { CHANGE_TIMEOUT_MS } from "../kafka/topics.ts";

/** Returns the bytes of a new record's key or value. Throws INVALID_ARGUMENT. */
export function bytesOf(record: NewRecord, field: "key" | "value"): Buffer | null {
  const text = record[field] ?? null;
  const encoding = (field === "key" ? record.keyEncoding : record.encoding) ?? "utf8";
  if (text === null) return null;
  const bytes = Buffer.from(text, encoding);
  // Node stops at the first character that is not a hex digit.
  if (encoding === "utf8" || 2 * bytes.length === text.length) return bytes;
  throw new ClusterError("INVALID_ARGUMENT", `produce: ${field}: expected pairs of hex digits`);
}

/** Sends one record to a partition's leader, and returns the partition's part of the response. */
export async function sendRecord(
  send: SendRequest,
  record: NewRecord,
  { partition, timestampMs }: { readonly partition: number; readonly timestampMs: number },
): Promise<(Outcome & { readonly baseOffset: number }) | undefined> {
  const headers = (record.headers ?? []).map(({ name, value }) => ({
    key: name,
    value: Buffer.from(value),
  }));
  const records = buildBatch({
    records: [{ key: bytesOf(record, "key"), value: bytesOf(record, "value"), headers }],
    timestampMs,
  });
  const { responses } = await send(APIS.produce, 8, {
    acks: record.acks === 1 ? 1 : -1,
    timeoutMs: CHANGE_TIMEOUT_MS,
    topicData: [{ name: record.topic, partitionData: [{ index: partition, records }] }],
  });
  return responses[0]?.partitionResponses[0];
}

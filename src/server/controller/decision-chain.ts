import { decodeMetadataRecord } from "../../protocol/metadata-records.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { ImageBuilder } from "../metadata/image-builder.ts";

/**
 * Runs several operations in sequence and concatenates their records. Each sees an image that
 * includes the records of the earlier ones.
 */
export function chainOperations(
  image: MetadataImage,
  ...operations: ((image: MetadataImage) => readonly Buffer[])[]
): Buffer[] {
  const records: Buffer[] = [];
  let current = image;
  for (const [index, decide] of operations.entries()) {
    const decided = decide(current);
    records.push(...decided);
    const isLast = index === operations.length - 1;
    if (decided.length === 0 || isLast) continue;
    const builder = new ImageBuilder(current);
    for (const record of decided) builder.replay(decodeMetadataRecord(record));
    current = builder.build().image;
  }
  return records;
}

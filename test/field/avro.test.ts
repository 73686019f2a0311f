import { setJsonField } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

/** The magic byte and the schema id of Confluent's wire format. */
const HEADER_BYTES = 5;

/**
 * Returns a decoder for the records of one topic, whose only field is a long. It finds no id in an invalid record: one
 * whose header differs from that of the first, or whose rest is not exactly one varint.
 */
function decoder(): (value: Buffer) => string[] {
  let header: Buffer | undefined;
  return (value) => {
    header ??= value.subarray(0, HEADER_BYTES);
    const varint = [...value.subarray(HEADER_BYTES)];
    const isWhole =
      varint.length > 0 && varint.findIndex((byte) => byte < 128) === varint.length - 1;
    if (!isWhole || !header.equals(value.subarray(0, HEADER_BYTES))) return [];
    const zigzag = varint.reduceRight((sum, byte) => sum * 128 + (byte % 128), 0);
    return [String(zigzag / 2)];
  };
}

describeApplication({
  folder: "test/field/avro",
  configFile: "billing.json",
  observe: () => ({
    read: async (idsIn) => ({
      accepted: await idsIn("orders", decoder()),
      arrived: await idsIn("invoices", decoder()),
    }),
  }),
  lossy: {
    harm: "missing",
    needsAdvisedConfig: false,
    apply: (file, { name, value }) => setJsonField(file, name, value),
  },
});

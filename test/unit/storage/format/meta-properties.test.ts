import { expect, test } from "vitest";
import { CorruptFileError } from "../../../../src/storage/format/checkpoint.ts";
import {
  decodeMetaProperties,
  encodeMetaProperties,
} from "../../../../src/storage/format/meta-properties.ts";

const HEAD = "version=1\nnode.id=1\ndirectory.id=rVOkE_ZvVwdXAkHJFrWK8g\n";

test("reads and writes a cluster id with Java's escapes", () => {
  const meta = decodeMetaProperties(Buffer.from(`${HEAD}cluster.id=a\\=b\\\\\n`));
  expect(meta.clusterId).toBe("a=b\\");
  expect(decodeMetaProperties(encodeMetaProperties(meta))).toEqual(meta);
});

test.each(["\0\0\0", "a=\\u12"])("reports the line %j as corruption", (line) => {
  const bytes = Buffer.from(`${HEAD}cluster.id=a\n${line}\n`);
  expect(() => decodeMetaProperties(bytes)).toThrow(CorruptFileError);
});

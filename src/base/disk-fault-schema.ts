import * as z from "zod";
import { DISK_OPERATIONS, type DiskOperation } from "./disk-operations.ts";
import { input, oneOf, variants } from "./schema-builders.ts";
import { unknownName } from "./unknown-name.ts";

const count = z.int32().min(0);
const text = z.string().min(1);
const diskOperation = z.enum(DISK_OPERATIONS);
const errno = z.string().regex(/^E[A-Z0-9]+$/, "must be an errno name such as EIO or ENOSPC");
const code = errno.optional().describe("For error and shortWrite: the errno, such as ENOSPC");
const bytes = z.int().min(0);

/** The fields of a disk fault rule, in a plan, in the control API and in a `holdfast.disk.faults` file. */
export const diskRule = {
  fault: variants(
    "kind",
    ["error", "delay", "shortWrite", "flipBit"],
    [
      input({ kind: z.literal("error").describe("The effect on a call"), code }),
      input({ kind: z.literal("delay"), ms: count.describe("For delay: the added time") }),
      input({
        kind: z.literal("shortWrite"),
        bytes: bytes.optional().describe("For shortWrite: the bytes that are written"),
        code,
      }),
      input({
        kind: z.literal("flipBit"),
        position: bytes.optional().describe("For flipBit: the byte's position in the file"),
        bit: count.max(7).optional().describe("For flipBit: the bit, 0 to 7"),
      }),
    ],
  ),
  operation: z
    .union([diskOperation, z.array(diskOperation)], {
      error: (issue) => unknownName("operation", issue.input, DISK_OPERATIONS),
    })
    .optional()
    .describe("Only these file system calls; default all"),
  path: text.optional().describe('A glob for the end of the path, such as "orders-0/*.log"'),
  after: count.optional().describe("Matching calls that succeed first; default 0"),
  times: z.int32().min(1).optional().describe("Calls that fail; default 1"),
  sticky: z.boolean().optional().describe("Whether all further calls fail"),
  at: oneOf("layer", ["call", "device"])
    .optional()
    .describe("Whether the broker's calls fail (the default), or the device below its page cache"),
};

const { at, operation, path, after, times, sticky, fault } = diskRule;

/** A rule in a file, which may also have a name and a call site. */
export const fileRule = z.strictObject({
  name: text.optional(),
  at,
  operation,
  path,
  callSite: text.optional(),
  after,
  times,
  sticky,
  fault,
});

export type FileRule = Omit<z.output<typeof fileRule>, "operation"> & {
  readonly operation?: DiskOperation | readonly DiskOperation[] | undefined;
};

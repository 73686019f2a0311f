// The runtime form of the inputs in ../api.
import * as z from "zod";
import { input } from "../../base/schema-builders.ts";
import { newPartitionCount } from "../../kit/control/api/schemas.ts";
import { MAX_NAME_LENGTH } from "../../protocol/topic-names.ts";
import type { ConsoleInput, ConsoleOperationName } from "../api/operations.ts";

/** Kafka's strings have an int16 length in bytes, and a character takes up to three. */
const text = z.string().max(10_000);
const name = text.min(1);
const count = z.int().min(0);
const partition = z.int32().min(0);
const page = { skip: count.optional(), limit: count.max(1000).optional() };
const search = text.optional();
const positions = z
  .string()
  .regex(/^(?:(?:-1|\d{1,15})?(?:[:,]|$))*$/, "must be those of an earlier response");
const nothing = input({});

/** The schema of each operation's input. */
export const INPUTS: { readonly [Name in ConsoleOperationName]: z.ZodType<ConsoleInput<Name>> } = {
  session: nothing,
  overview: nothing,
  topics: input({ search, includesInternal: z.boolean().optional(), ...page }),
  partitions: input({
    topic: name.optional(),
    problem: z.enum(["any", "offline", "under-min-isr", "under-replicated"]).optional(),
    ...page,
  }),
  groups: input({ search, topic: name.optional(), ...page }),
  // A group id may be empty.
  groupPartitions: input({ group: text, ...page }),
  group: input({ group: text }),
  transactions: input(page),
  timeline: nothing,
  activeFaults: nothing,
  partition: input({ topic: name, partition }),
  topic: input({ topic: name }),
  explain: input({ topic: name, acks: z.literal(["all", 1, 0]).optional() }),
  records: input({
    topic: name,
    partition: partition.optional(),
    from: z.union([
      z.enum(["newest", "oldest"]),
      input({ offset: count }),
      input({ timestampMs: count }),
      input({ cursor: z.string() }),
      input({ tail: input({ topicId: text, positions }) }),
    ]),
    isWhole: z.boolean().optional(),
    limit: count.min(1).max(500).optional(),
    filter: input({ key: search, header: search, text: search }).optional(),
    isolation: z.enum(["read_committed", "read_uncommitted"]).optional(),
  }),
  createTopic: input({
    topic: name.max(MAX_NAME_LENGTH),
    partitions: newPartitionCount.optional(),
    replicationFactor: count.min(1).max(0x7fff).optional(),
    config: z.record(name, text).optional(),
  }),
  configureTopic: input({ topic: name, config: z.record(name, text.nullable()) }),
  deleteTopic: input({ topic: name }),
  produce: input({
    topic: name,
    partition: partition.optional(),
    key: z.string().nullable().optional(),
    value: z.string().nullable(),
    headers: z.array(input({ name: text, value: z.string() })).optional(),
    keyEncoding: z.enum(["utf8", "hex"]).optional(),
    encoding: z.enum(["utf8", "hex"]).optional(),
    acks: z.literal(["all", 1]).optional(),
  }),
};

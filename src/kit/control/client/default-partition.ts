/** The arguments of a wait that follow the topic. @inline */
export type PartitionAnd<Options> = [options: Options] | [partition: number, options: Options];

/** Returns the partition, which is 0 by default, and the options. */
export function withPartition<Options>(args: PartitionAnd<Options>): [number, Options] {
  return args.length === 1 ? [0, args[0]] : args;
}

import { availableParallelism, totalmem } from "node:os";

/** Returns this machine's hardware for a page of measurements, such as "2 cores and 24 GiB (linux x64)". */
export function describeMachine(): string {
  const memoryGiB = Math.round(totalmem() / 2 ** 30);
  return `${availableParallelism()} cores and ${memoryGiB} GiB (${process.platform} ${process.arch})`;
}

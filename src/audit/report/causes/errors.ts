/** The SQLSTATEs that faults inject or that a retry commonly meets, from appendix A of PostgreSQL's manual. */
const SQLSTATES: ReadonlyMap<string, string> = new Map([
  ["08006", "connection failure"],
  ["23503", "foreign key violation"],
  ["23505", "duplicate key"],
  ["25006", "read-only transaction"],
  ["25P02", "aborted transaction"],
  ["28P01", "invalid password"],
  ["40001", "serialization failure"],
  ["40P01", "deadlock"],
  ["53100", "disk full"],
  ["53300", "too many connections"],
  ["57014", "query canceled"],
  ["57P01", "server shutdown"],
  ["57P03", "server unavailable"],
]);

/** For example "deadlock (40P01)". Kafka's errors and HTTP statuses need no translation. */
export function describeError(error: string): string {
  return SQLSTATES.has(error) ? `${SQLSTATES.get(error)} (${error})` : error;
}

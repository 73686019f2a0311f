/** Returns "1 record" or "1,200 records", with an optional adjective. */
export function records(count: number, adjective = ""): string {
  const noun = count === 1 ? "record" : "records";
  return [count.toLocaleString("en-US"), adjective, noun].filter((word) => word !== "").join(" ");
}

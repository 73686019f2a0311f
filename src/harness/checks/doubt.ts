/** A reason why neither a pass nor harm is shown. report/doubts.ts has the words for each code. */
export type CodedDoubt =
  | { readonly code: "fault-missed"; readonly names: readonly string[] }
  | { readonly code: "nothing-to-test"; readonly names: readonly string[] }
  | { readonly code: "no-fault-hit" }
  | { readonly code: "no-traffic" }
  | { readonly code: "nothing-received" };

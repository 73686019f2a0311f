/** A reason why neither a pass nor harm is shown. report/doubts.ts has the words for each code. */
export type CodedDoubt = { readonly code: "no-traffic" } | { readonly code: "nothing-received" };

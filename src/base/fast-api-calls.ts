import { setFlagsFromString } from "node:v8";

/**
 * Keeps V8 from compiling fast API calls in this process. Each of Holdfast's programs calls it once, after it has loaded its
 * modules: from then on, V8 rejects the precompiled code of Node's own.
 *
 * On Node 26, such a call can abort the process: "Lazy deopt after a fast API call with return value is unsupported". Buffer's
 * `copy`, `equals`, `compare`, `indexOf` and `write` move a buffer of up to 64 bytes off V8's heap, which can start a full
 * garbage collection. If that discards the optimized caller, V8 cannot resume it.
 *
 * The flag can go when test/e2e/platforms/fast-api-calls.test.ts passes without it on the oldest Node that `engines` allows.
 */
export function disableFastApiCalls(): void {
  setFlagsFromString("--no-turbo-fast-api-calls");
}

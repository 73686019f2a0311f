import { setFlagsFromString } from "node:v8";
import { compileProgram } from "../bin/program.js";

/** Returns the V8 code cache of the bundled broker (decision 0007). Only this version of Node accepts it. */
export function createCodeCache() {
  // Compile all functions eagerly so that the cache holds them all. The cache records the V8 flags,
  // so restore the default before creating it.
  setFlagsFromString("--no-lazy");
  const script = compileProgram();
  setFlagsFromString("--lazy");
  return script.createCachedData();
}

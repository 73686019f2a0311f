import { createRequire } from "node:module";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type * as Library from "../../../src/index.ts";

/** The checkout whose build is tested: that of HOLDFAST_BUILD, or this one. `npm run bundle` updates the build. */
export const BUILD = resolve(
  process.env["HOLDFAST_BUILD"] ?? fileURLToPath(new URL("../../..", import.meta.url)),
);

/** Loads the built library, as a user gets it. */
export function holdfast(): typeof Library {
  return createRequire(import.meta.url)(`${BUILD}/dist/lib/index.cjs`) as typeof Library;
}

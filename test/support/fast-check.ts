import type { Arbitrary } from "fast-check";
import * as fc from "fast-check";

// A fixed seed makes every run use the same cases. Set HOLDFAST_SEED to try others.
fc.configureGlobal({ seed: Number(process.env["HOLDFAST_SEED"] ?? 20261123) });

export { fc, type Arbitrary };

import fc, { type Arbitrary } from "fast-check";

// A fixed seed makes every run use the same cases. Set SEED to try others.
fc.configureGlobal({ seed: Number(process.env["SEED"] ?? 20261123) });

export { fc, type Arbitrary };

// Jobs play the trials of `run` and `explore` at the same time, each with its own cluster and its own copy of the
// application. This module gives each trial its configuration.
import { dependencySpecsOf } from "../application/dependencies/spec.ts";
import type { RunConfig } from "./config.ts";
import type { RunOptions } from "./options.ts";
import { filled, newJob } from "./placeholders.ts";

/** Resolves with the configuration of one trial of a job, which is counted from 1. */
export async function configOfJob(config: RunConfig, number: number): Promise<RunConfig> {
  const job = await newJob(number, { ...config.options, ...config.jobs.description });
  const options = { ...config.options, ...filled(config.jobs.description, job) };
  const dependencies = dependencySpecsOf(options, process.env);
  return {
    ...config,
    job,
    options,
    dependencies,
    spec: { ...config.spec, dataDir: options.dataDir },
  };
}

/** Returns the options for the instances with this index, which differ from the others in `{port}`. */
export function optionsOfInstance({ options, jobs, job }: RunConfig, index: number): RunOptions {
  const own = filled(jobs.description, { ...job, port: job.port + index });
  // A Compose project has added variables to the options.
  return { ...options, ...own, env: { ...options.env, ...own.env } };
}

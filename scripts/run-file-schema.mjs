// Part of npm run generate: writes the JSON Schema of holdfast.yaml.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { runFileJsonSchema } from "../src/cli/run/run-file.ts";

const PATH = "config/holdfast.schema.json";

writeFileSync(PATH, JSON.stringify(runFileJsonSchema(), null, 2));
execFileSync("node_modules/.bin/oxfmt", [PATH]);

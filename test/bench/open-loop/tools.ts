import { join } from "node:path";
import { outputOf } from "../../support/programs.ts";

/** The executable built from the folder `client`. */
export const CLIENT = join(import.meta.dirname, "../../../node_modules/.cache/open-loop-client");

export async function buildClient(): Promise<void> {
  const script = join(import.meta.dirname, "../../support/build-go.sh");
  await outputOf("bash", [script, join(import.meta.dirname, "client"), CLIENT]);
}

export async function installIfMissing(program: string, debianPackage: string): Promise<void> {
  const install = `apt-get update && apt-get install -y --no-install-recommends ${debianPackage}`;
  await outputOf("sh", ["-c", `command -v ${program} || { ${install}; }`]);
}

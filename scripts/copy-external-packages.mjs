// node scripts/copy-external-packages.mjs DIR: creates DIR/node_modules for the Docker image.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { externalFolders } from "./external-packages.mjs";

const [directory] = process.argv.slice(2);
for (const folder of externalFolders())
  cpSync(folder, join(directory, folder), { recursive: true });

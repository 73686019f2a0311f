// Runs before each file of tests that share a process (vitest.config.ts): none may depend on which ran before it.
import { restartUuids } from "../server/metadata/cluster-image.ts";

restartUuids();

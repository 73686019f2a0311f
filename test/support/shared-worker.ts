// Runs before each test file that shares its process, and so its modules, with other files. It
// undoes what an earlier file may have left behind. Vitest itself restores the spies.
import { vi } from "vitest";
import { restartUuids } from "./uuids.ts";

vi.useRealTimers();
vi.unstubAllEnvs();
vi.unstubAllGlobals();
restartUuids();

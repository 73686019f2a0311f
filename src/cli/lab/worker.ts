// The entry point of the processes in which `holdfast lab` runs the simulator.
import { disableFastApiCalls } from "../../base/fast-api-calls.ts";
import type { GroupTask } from "../../lab/matrix/grid.ts";
import { InlineOffload } from "../../server/process/offload.ts";
import { simulateGroup } from "../../sim/workloads/matrix/run.ts";
import { serveTasks } from "../common/worker-pool.ts";

disableFastApiCalls();
serveTasks((task: GroupTask) => simulateGroup(task, new InlineOffload()));

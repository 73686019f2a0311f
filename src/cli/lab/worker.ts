// The entry point of the processes in which `holdfast lab` runs the simulator.
import type { GroupTask } from "../../lab/matrix/grid.ts";
import { InlineOffload } from "../../server/process/offload.ts";
import { simulateGroup } from "../../sim/workloads/matrix/run.ts";
import { serveTasks } from "../common/worker-pool.ts";

serveTasks((task: GroupTask) => simulateGroup(task, new InlineOffload()));

import type { Clock } from "./clock.ts";
import type { Disk } from "./disk.ts";
import type { Logger } from "./logger.ts";
import type { Net } from "./net.ts";
import type { Offload } from "./offload.ts";
import type { Random } from "./random.ts";
import type { OpenRpc } from "./rpc.ts";

/**
 * The injected interfaces to everything outside the process, plus the logger. They are the only
 * difference between production and the simulator.
 */
export interface Ports {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly net: Net;
  readonly random: Random;
  readonly offload: Offload;
  readonly logger: Logger;
  /** Creates the transport between nodes. Called only if there are other nodes. */
  readonly openRpc: OpenRpc;
}

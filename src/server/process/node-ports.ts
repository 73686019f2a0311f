import { SystemClock } from "../../base/clock.ts";
import type { Disk } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { OpenRpc } from "../../base/rpc.ts";
import type { Ports } from "../../base/ports.ts";
import { SystemRandom } from "../../base/random.ts";
import { blockingNameCalls } from "../../storage/disk/name-calls.ts";
import { NodeDisk } from "../../storage/disk/node-disk.ts";
import { hasPageCache } from "../../storage/disk/page-cache-file.ts";
import { NODE_SYNC_FILES } from "../../storage/disk/sync-files.ts";
import { VolatileDisk, type VolatileDiskDependencies } from "../../storage/disk/volatile-disk.ts";
import { asDirectoryError } from "../../storage/format/directory-error.ts";
import { allDirectoriesOf } from "../config/directories.ts";
import type { BrokerConfig } from "../config/keys.ts";
import { votersOf } from "../config/quorum.ts";
import { PeerFaultFile } from "./peer-faults.ts";
import type { Supervision } from "./supervision.ts";
import { NodeNet } from "../network/node-net.ts";
import { NodeOffload } from "./offload.ts";

export interface NodePorts {
  readonly ports: Ports;
  /**
   * The emulated page cache, or null with `holdfast.disk.page.cache=os`. Call its `flushAll` after
   * a clean shutdown.
   */
  readonly volatileDisk: VolatileDisk | null;
  /** Returns the number of operations that the real disk has completed so far. */
  readonly completedDiskOperations: () => number;
}

/** A set of injected faults that is defined by a file. */
export interface FileFaults {
  /** Reloads the file. */
  reload(): void;
}

/**
 * Creates the production ports: real clock, disk, network and randomness. `onFaults` receives the
 * fault files, if configured, as soon as they are loaded. With `supervision`, the faults come from
 * the supervisor instead. Throws FaultRuleError or DirectoryError.
 */
export async function nodePorts(
  config: BrokerConfig,
  logger: Logger,
  onFaults: (faults: FileFaults) => void = () => undefined,
  supervision: Supervision | null = null,
): Promise<NodePorts> {
  const clock = supervision?.clock ?? new SystemClock();
  const random = new SystemRandom();
  const { diskFaults, peerFaults } =
    supervision ?? (await loadFaultFiles(config, { clock, logger }, onFaults));
  const nodeDisk = await openNodeDisk(config, { clock, random }, logger);
  const device = diskFaults?.over(nodeDisk, "device") ?? nodeDisk;
  const volatileDisk = maybeVolatile(config, { disk: device, clock, random });
  const cached: Disk = volatileDisk ?? nodeDisk;
  const disk = diskFaults?.over(cached, "call") ?? cached;
  const net = new NodeNet();
  const offload = new NodeOffload();
  const openRpc: OpenRpc = async (options) => {
    // Imported lazily, so that a single-node cluster never loads gRPC.
    const { GrpcRpc } = await import("../../rpc/grpc-rpc.ts");
    const rpc = new GrpcRpc({ clock }, options);
    const nodes = supervision?.nodes ?? votersOf(config);
    return peerFaults?.over(rpc, { nodeId: config["node.id"], nodes }) ?? rpc;
  };
  const ports = { clock, disk, net, random, offload, logger, openRpc };
  return { ports, volatileDisk, completedDiskOperations: () => nodeDisk.completedCount };
}

/** Creates the real disk, and writes back any page cache files that this configuration would not reload. */
async function openNodeDisk(
  config: BrokerConfig,
  { clock, random }: Omit<VolatileDiskDependencies, "disk">,
  logger: Logger,
): Promise<NodeDisk> {
  const dependencies = { clock, random, warn: (message: string) => logger.warn({}, message) };
  if (config["holdfast.disk.page.cache"] === "file") {
    return new NodeDisk({ names: blockingNameCalls(clock), ...dependencies });
  }
  const disk = new NodeDisk(dependencies);
  await writeBackPageCacheFiles(config, { disk, clock, random }, logger);
  return disk;
}

async function loadFaultFiles(
  config: BrokerConfig,
  dependencies: { readonly clock: SystemClock; readonly logger: Logger },
  onFaults: (faults: FileFaults) => void,
) {
  const { "holdfast.disk.faults": path, "holdfast.peer.faults": peerPath } = config;
  const isPageCacheEmulated = config["holdfast.disk.page.cache"] !== "os";
  // Imported lazily, so that a broker without such a file never loads zod.
  const diskFile =
    path === null
      ? null
      : (await import("./disk-fault-file.ts")).DiskFaultFile.load(dependencies, {
          path,
          isPageCacheEmulated,
        });
  const peerFile = peerPath === null ? null : PeerFaultFile.load(dependencies, peerPath);
  for (const file of [diskFile, peerFile]) if (file !== null) onFaults(file);
  return { diskFaults: diskFile?.faults, peerFaults: peerFile?.faults };
}

function maybeVolatile(
  config: BrokerConfig,
  dependencies: VolatileDiskDependencies,
): VolatileDisk | null {
  const mode = config["holdfast.disk.page.cache"];
  if (mode === "os") return null;
  const disk = new VolatileDisk(dependencies, {
    directories: allDirectoriesOf(config),
    ageMs: config["holdfast.disk.page.cache.age.ms"].value,
    capacityBytes: config["holdfast.disk.page.cache.bytes"].value,
  });
  if (mode === "file") disk.persist(NODE_SYNC_FILES);
  return disk;
}

/**
 * Writes back the unsynced changes that a crashed process left with `holdfast.disk.page.cache=file`.
 * Ignoring them in another mode would turn that crash into a power loss. Throws DirectoryError.
 */
async function writeBackPageCacheFiles(
  config: BrokerConfig,
  dependencies: VolatileDiskDependencies,
  logger: Logger,
): Promise<void> {
  for (const directory of allDirectoriesOf(config)) {
    if (!hasPageCache(NODE_SYNC_FILES, directory)) continue;
    const options = { directories: [directory], ageMs: Infinity, capacityBytes: Infinity };
    const disk = new VolatileDisk(dependencies, options);
    disk.persist(NODE_SYNC_FILES);
    try {
      await disk.lock(directory);
      await disk.flushAll();
    } catch (error) {
      throw asDirectoryError(directory, error);
    }
    logger.info({ directory }, "Wrote back the emulated page cache of the previous process");
  }
}

import type { LogManager } from "../../storage/manager/log-manager.ts";
import type { MetadataManager } from "../lifecycle/metadata-manager.ts";
import type { MetricsText } from "./text.ts";

export interface DiskMetricsParts {
  readonly logs: Pick<LogManager, "directories">;
  readonly metadata: Pick<MetadataManager, "hasFailed">;
}

/** Writes the health of the log directories and of the metadata log, which a node of any role has. */
export function diskMetrics(text: MetricsText, { logs, metadata }: DiskMetricsParts): void {
  const { directories } = logs;
  text.single(
    "kafka_log_logmanager_offlinelogdirectorycount",
    "gauge",
    "Number of offline log directories.",
    directories.filter(({ isOnline }) => !isOnline).length,
  );
  const offline = "kafka_log_logmanager_logdirectoryoffline";
  text.family(offline, "gauge", "1 if the log directory is offline, otherwise 0.");
  for (const { path, isOnline } of directories) {
    text.sample(offline, isOnline ? 0 : 1, { logDirectory: path });
  }
  const full = "holdfast_log_directory_full";
  text.family(
    full,
    "gauge",
    "1 while the log directory rejects records for lack of disk space or file descriptors, otherwise 0.",
  );
  for (const { path, isFull } of directories) {
    text.sample(full, isFull ? 1 : 0, { logDirectory: path });
  }
  text.single(
    "holdfast_metadata_log_failed",
    "gauge",
    "1 while this node cannot write its replica of the metadata log, otherwise 0.",
    metadata.hasFailed ? 1 : 0,
  );
}

// The servers that processes reach through Unix sockets. Linux shows the peer of such a socket only through netlink, which ss reads.
import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** The sockets of the system's own services: its log, its name lookups, its message bus and its init process. */
const SYSTEM =
  /^\/dev\/log$|^(?:\/var)?\/run\/(?:systemd|dbus|nscd|user\/\d+\/(?:bus|systemd))\b|^\/var\/lib\/sss\//;

/** Resolves with the paths at which other processes have accepted the sockets `clients`. `own` are the inodes of the whole application. */
export async function unixServersOf(
  clients: ReadonlySet<string>,
  own: ReadonlySet<string>,
): Promise<string[]> {
  const limits = { timeout: 5_000, maxBuffer: Infinity };
  const { stdout } = await promisify(execFile)("ss", ["-xanH"], limits);
  // For example `u_str ESTAB 0 0 /run/redis.sock 5120 * 5119`. An end without a name has the path `*`.
  const rows = [...stdout.matchAll(/^(?:\S+ +){4}([^*\s].*?) +(\d+) +\S+ +(\d+) *$/gm)];
  const ownPaths = rows.flatMap(([, path, inode = ""]) => (own.has(inode) ? path : []));
  return rows.flatMap(([, path = "", , peer = ""]) =>
    clients.has(peer) && !ownPaths.includes(path) && !SYSTEM.test(path) ? path : [],
  );
}

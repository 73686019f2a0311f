import { Connection } from "../../src/client/connection.ts";

/** Opens a plaintext connection to a local broker. Only the test's own time limit applies. */
export function connectTo(port: number): Promise<Connection> {
  return Connection.open({ host: "127.0.0.1", port }, { clientId: "test", timeoutMs: Infinity });
}

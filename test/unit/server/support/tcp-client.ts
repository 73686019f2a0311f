/** The one that `bin/cluster` asks its nodes with. */
export { TcpClient } from "../../../../src/cluster/tcp-client.ts";

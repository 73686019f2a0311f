/** The minimal Kafka client that the local cluster also uses. */
export { TcpClient } from "../../../../src/client/connection.ts";

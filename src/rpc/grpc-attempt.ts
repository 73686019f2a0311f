import type { Socket } from "node:net";
import type { ChannelCredentials } from "@grpc/grpc-js";

/**
 * Makes a channel destroy its socket if it closes before the server has begun the HTTP/2 handshake. grpc-js keeps that
 * socket while the server is silent, and shows it only to the credentials. A later close must stay graceful.
 */
export function closeAbandonedAttempts(credentials: ChannelCredentials): ChannelCredentials {
  const createConnector = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...parameters) => {
    const connector = createConnector(...parameters);
    const connect = connector.connect.bind(connector);
    const closing = new AbortController();
    connector.destroy = () => closing.abort();
    connector.connect = async (tcp) => {
      // After an error, grpc-js destroys the socket.
      closing.signal.throwIfAborted();
      let secured: Socket | undefined = undefined;
      closing.signal.onabort = () => secured?.bytesRead || tcp.destroy();
      const result = await connect(tcp);
      secured = result.socket;
      return result;
    };
    return connector;
  };
  return credentials;
}

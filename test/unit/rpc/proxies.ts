import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** Starts a TCP proxy. `break` closes both sides of each connection, as the kernel does when a process crashes. */
async function proxyTo(target: number) {
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const upstream = connect(target, "127.0.0.1");
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from);
      from.on("error", () => undefined).on("close", () => to.destroy());
      from.pipe(to);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    port: (server.address() as AddressInfo).port,
    break: () => {
      for (const socket of sockets) socket.destroy();
      sockets.clear();
    },
    server,
  };
}

/** Creates breakable proxies to local ports. The test calls `close` when it is done. */
export function proxies() {
  const servers: Server[] = [];
  return {
    breakable: async (target: number) => {
      const { server, ...proxy } = await proxyTo(target);
      servers.push(server);
      return proxy;
    },
    close: () => {
      for (const server of servers) server.close();
      return Promise.resolve();
    },
  };
}

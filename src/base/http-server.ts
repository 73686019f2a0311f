/**
 * `createServer` of node:http. From Node 22 on, an `import` of that module also loads undici, for the export WebSocket.
 * That takes a tenth of a node's start.
 */
export const { createServer: createHttpServer } = process.getBuiltinModule("node:http");

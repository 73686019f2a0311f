/**
 * `createServer` of node:http. An `import` of that module also loads undici, for the export WebSocket.
 * That takes a tenth of a node's start.
 */
export const { createServer: createHttpServer } = process.getBuiltinModule("node:http");

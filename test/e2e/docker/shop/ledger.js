// A store on port 80: POST adds a line, and GET lists all lines.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const lines = [];

async function serve(request, response) {
  if (request.method === "POST") lines.push(`${await text(request)}\n`);
  response.end(request.method === "GET" ? lines.join("") : "");
}

createServer((request, response) => void serve(request, response).catch(console.error)).listen(80);

import { describe, expect, test } from "vitest";
import {
  CONTROL_SERVICE,
  type ControlResponse,
  type ControlRequest,
  decodeControlResponse,
  decodeControlRequest,
  encodeControlResponse,
  encodeControlRequest,
} from "../../../../src/server/peers/control-codec.ts";
import { INDIRECT_PROBE_SERVICE } from "../../../../src/server/peers/reachability.ts";
import { RAFT_SERVICE } from "../../../../src/raft/transport/peer-transport.ts";
import { protoFile } from "../../../support/proto-file.ts";

const control = protoFile("src/server/peers/control.proto");

const REQUESTS: readonly ControlRequest[] = [
  { correlationId: 2 ** 40, apiKey: 63, apiVersion: 1, body: Buffer.from("body"), brokerEpoch: 7 },
  { correlationId: 0, apiKey: 0, apiVersion: 0, body: Buffer.alloc(0), brokerEpoch: 0 },
  { correlationId: 1, apiKey: 62, apiVersion: 4, body: Buffer.from("x"), brokerEpoch: null },
];

const leader = { leaderId: 0, leaderEpoch: 9 };
const RESPONSES: readonly ControlResponse[] = [
  {
    correlationId: 5,
    outcome: { kind: "success", response: { lastOffset: 0, body: Buffer.from("answer") } },
  },
  {
    correlationId: 0,
    outcome: { kind: "success", response: { lastOffset: null, body: Buffer.alloc(0) } },
  },
  {
    correlationId: 6,
    outcome: { kind: "error", error: "NOT_CONTROLLER", message: "not me", leader },
  },
  {
    correlationId: 7,
    outcome: {
      kind: "error",
      error: "STALE_BROKER_EPOCH",
      message: "",
      leader: { leaderId: null, leaderEpoch: 0 },
    },
  },
];

describe("the control stream codec", () => {
  test.each(REQUESTS)("round-trips request %#, also through the .proto file", (request) => {
    const bytes = encodeControlRequest(request);
    expect(decodeControlRequest(bytes)).toEqual(request);
    const proto = control.message("ControlRequest");
    expect(decodeControlRequest(proto.encode(proto.decode(bytes)))).toEqual(request);
  });

  test.each(RESPONSES)("round-trips response %#, also through the .proto file", (response) => {
    const bytes = encodeControlResponse(response);
    expect(decodeControlResponse(bytes)).toEqual(response);
    const proto = control.message("ControlResponse");
    expect(decodeControlResponse(proto.encode(proto.decode(bytes)))).toEqual(response);
  });

  test("decodes the pinned bytes of protocol version 1", () => {
    const requests = ["08808080808020103f18012204626f64792807", "2800", "0801103e1804220178"];
    const responses = [
      "080520002a06616e73776572",
      "",
      "0806120e4e4f545f434f4e54524f4c4c45521a066e6f74206d6530003809",
      "080712125354414c455f42524f4b45525f45504f4348",
    ];
    expect(requests.map((hex) => decodeControlRequest(Buffer.from(hex, "hex")))).toEqual(REQUESTS);
    expect(responses.map((hex) => decodeControlResponse(Buffer.from(hex, "hex")))).toEqual(
      RESPONSES,
    );
  });

  test("writes each value to the right field of control.proto", () => {
    const [request] = REQUESTS;
    expect(control.message("ControlRequest").decode(encodeControlRequest(request!))).toMatchObject({
      correlationId: 2 ** 40,
      apiKey: 63,
      apiVersion: 1,
      brokerEpoch: 7,
      body: Buffer.from("body"),
    });
    expect(
      control.message("ControlResponse").decode(encodeControlResponse(RESPONSES[2]!)),
    ).toMatchObject({
      correlationId: 6,
      error: "NOT_CONTROLLER",
      errorMessage: "not me",
      leaderId: 0,
      leaderEpoch: 9,
    });
  });

  test("maps an error name from a newer version to UNKNOWN_SERVER_ERROR", () => {
    const bytes = control.message("ControlResponse").encode({ correlationId: 1, error: "NEWER" });
    expect(decodeControlResponse(bytes).outcome).toMatchObject({ error: "UNKNOWN_SERVER_ERROR" });
  });

  test("uses the method names of the .proto files", () => {
    expect(control.paths).toEqual([`/${CONTROL_SERVICE}`, `/${INDIRECT_PROBE_SERVICE}`]);
    expect(protoFile("src/raft/transport/raft.proto").paths).toEqual([`/${RAFT_SERVICE}`]);
  });
});

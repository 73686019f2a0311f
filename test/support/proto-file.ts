import { loadSync, type MessageTypeDefinition } from "@grpc/proto-loader";

export interface ProtoMessage {
  encode(value: object): Buffer;
  /** Decodes a message and fills in defaults, so that an omitted field equals one that was sent as 0. */
  decode(bytes: Buffer): Record<string, unknown>;
}

/** Loads a .proto file as any gRPC client would, bypassing our generated code and its validation. */
export function protoFile(path: string) {
  const definitions = loadSync(path, { longs: Number, defaults: true });
  return {
    message: (name: string): ProtoMessage => {
      const type = definitions[`holdfast.${name}`] as MessageTypeDefinition<object, object>;
      return {
        encode: (value) => type.serialize(value),
        decode: (bytes) => type.deserialize(bytes) as Record<string, unknown>,
      };
    },
    /** The gRPC paths of all methods in the file. */
    paths: Object.values(definitions).flatMap((definition) =>
      "format" in definition
        ? []
        : Object.values(definition as Record<string, { path: string }>).map(({ path }) => path),
    ),
  };
}

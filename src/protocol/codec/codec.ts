import { compileDecoder, compileEncoder } from "./compile.ts";
import { decodeStruct, encodeStruct } from "./interpret.ts";
import { MAX_TEXT_BYTES } from "./limits.ts";
import { type Int64Mode, planMessage, type StructPlan } from "./plan.ts";
import { Reader } from "./reader.ts";
import type { Encodable, Infer, Message } from "./schema.ts";
import { asStruct, type StructValue } from "./values.ts";
import { Writer } from "./writer.ts";

/** Encodes and decodes one version of one message. */
export interface Codec<M extends Message> {
  /**
   * Decodes the message that spans `bytes` from `offset` to the end. Trailing bytes are an error.
   * Byte fields in the result are slices of `bytes`.
   *
   * Safe for untrusted input: it throws only ProtocolError, and its allocations are bounded by the
   * input size.
   */
  decode(bytes: Buffer, offset?: number): Infer<M>;
  /**
   * Like `decode`, but ignores trailing bytes, as Kafka does for requests. librdkafka sends some
   * after a Metadata request for all topics.
   */
  decodePrefix(bytes: Buffer, offset?: number): Infer<M>;
  /**
   * Encodes a message. Throws ProtocolError "not-encodable" if a field is missing, invalid, or
   * unsupported in this version, and "too-large" if the result would exceed `maxBytes`.
   */
  encode(value: Encodable<M>, maxBytes?: number): Buffer;
  /** Like `encode`, but appends to a writer. Large byte fields are referenced instead of copied. */
  encodeTo(writer: Writer, value: Encodable<M>): void;
}

export type DecodeStruct = (reader: Reader) => StructValue;
export type EncodeStruct = (writer: Writer, value: StructValue) => void;

const cache = new WeakMap<Message, Map<number, unknown>>();

/**
 * Returns the cached codec for a message version. Its code is generated on the first decode and the
 * first encode. Throws ProtocolError "unsupported-version".
 */
export function codecFor<M extends Message>(message: M, version: number): Codec<M> {
  let versions = cache.get(message);
  if (versions === undefined) {
    versions = new Map<number, unknown>();
    cache.set(message, versions);
  }
  let codec = versions.get(version) as Codec<M> | undefined;
  if (codec === undefined) {
    codec = makeCodec(message, version);
    versions.set(version, codec);
  }
  return codec;
}

/** Options for building a non-default codec, used by tests that compare the implementations. */
export interface CodecOptions {
  readonly int64?: Int64Mode;
  /** Whether to interpret the schema instead of generating code. */
  readonly interpreted?: boolean;
}

/** Builds a new codec, bypassing the cache. */
export function makeCodec<M extends Message>(
  message: M,
  version: number,
  options: CodecOptions = {},
): Codec<M> {
  const plan = planMessage(message, version, options.int64 ?? "shipped");
  const isInterpreted = options.interpreted ?? false;
  const subject = `${message.name} v${version}`;
  const maxTextBytes = message.name.endsWith("Request") ? MAX_TEXT_BYTES : Infinity;
  let decode: DecodeStruct | undefined;
  let encode: EncodeStruct | undefined;
  const encodeTo = (writer: Writer, value: Encodable<M>): void => {
    encode ??= isInterpreted ? interpretedEncoder(plan) : encoderOf(plan, message.name);
    encode(writer, asStruct(message.name, value));
  };
  const read = (reader: Reader): Infer<M> => {
    decode ??= isInterpreted ? interpretedDecoder(plan) : decoderOf(plan, message.name);
    return decode(reader) as Infer<M>;
  };
  return {
    decode: (bytes, offset = 0) => {
      const reader = new Reader(bytes, subject, offset, maxTextBytes);
      const value = read(reader);
      reader.finish();
      return value;
    },
    decodePrefix: (bytes, offset = 0) => read(new Reader(bytes, subject, offset, maxTextBytes)),
    encode: (value, maxBytes = Infinity) => {
      const writer = new Writer(maxBytes);
      encodeTo(writer, value);
      // Joining copies the byte fields that the writer has only referenced.
      if (writer.length > maxBytes) writer.failTooLarge();
      return joined(writer.finish());
    },
    encodeTo,
  };
}

/** Concatenates chunks into one buffer, without copying if there is only one. */
export function joined(chunks: readonly Buffer[]): Buffer {
  const [first, second] = chunks;
  return first !== undefined && second === undefined ? first : Buffer.concat(chunks);
}

function decoderOf(plan: StructPlan, name: string): DecodeStruct {
  return compileDecoder(plan, name) ?? interpretedDecoder(plan);
}

function encoderOf(plan: StructPlan, name: string): EncodeStruct {
  return compileEncoder(plan, name) ?? interpretedEncoder(plan);
}

function interpretedDecoder(plan: StructPlan): DecodeStruct {
  return (reader) => decodeStruct(reader, plan);
}

function interpretedEncoder(plan: StructPlan): EncodeStruct {
  return (writer, value) => encodeStruct(writer, plan, value);
}

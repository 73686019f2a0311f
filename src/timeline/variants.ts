// The ways in which a scenario makes an input differ from the description.

/** Values that the application cannot parse. */
export const INVALID_VARIANTS = [
  "tombstone",
  "empty",
  "truncated",
  "wrong-type",
  "unknown-schema",
] as const;

/** Valid inputs that an application's own tests rarely have. The last four are compression codecs. */
export const UNUSUAL_VARIANTS = [
  "no-key",
  "large",
  "repeated-headers",
  "old-timestamp",
  "gzip",
  "snappy",
  "lz4",
  "zstd",
] as const;

export type InvalidVariant = (typeof INVALID_VARIANTS)[number];

/** An input is irregular if it is invalid or unusual. An application may stop at it. */
export type IrregularVariant = InvalidVariant | (typeof UNUSUAL_VARIANTS)[number];

export function isInvalid(variant: string | undefined): variant is InvalidVariant {
  return INVALID_VARIANTS.some((each) => each === variant);
}

export function isIrregular(variant: string | undefined): variant is IrregularVariant {
  return isInvalid(variant) || UNUSUAL_VARIANTS.some((each) => each === variant);
}

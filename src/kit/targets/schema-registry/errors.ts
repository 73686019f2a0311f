/** The values of `error_code` in Confluent's API. The first three digits of each are the HTTP status. */
export const ERROR_CODES = {
  unauthorized: 401,
  unknownRoute: 404,
  subjectNotFound: 40_401,
  versionNotFound: 40_402,
  schemaNotFound: 40_403,
  configNotFound: 40_408,
  invalidSchema: 42_201,
  invalidVersion: 42_202,
  invalidCompatibility: 42_203,
  notPermitted: 42_205,
  notImplemented: 501,
} as const;

export class RegistryError extends Error {
  readonly errorCode: number;
  /** The HTTP status. */
  readonly statusCode: number;

  constructor(code: keyof typeof ERROR_CODES, message: string) {
    super(message);
    this.errorCode = ERROR_CODES[code];
    this.statusCode = Number(String(this.errorCode).slice(0, 3));
  }
}

import {
  array,
  bool,
  int16,
  int32,
  request,
  response,
  string,
  uint16,
  uuid,
} from "../codec/schema.ts";

/** Kafka's ControllerRegistrationRequest. */
export const controllerRegistrationRequest = request(
  "ControllerRegistration",
  70,
  { versions: "0", flexible: "0+" },
  {
    controllerId: int32(),
    incarnationId: uuid(),
    zkMigrationReady: bool(),
    listeners: array({ name: string(), host: string(), port: uint16(), securityProtocol: int16() }),
    features: array({ name: string(), minSupportedVersion: int16(), maxSupportedVersion: int16() }),
  },
);

/** Kafka's ControllerRegistrationResponse. */
export const controllerRegistrationResponse = response(
  "ControllerRegistration",
  70,
  { versions: "0", flexible: "0+" },
  {
    throttleTimeMs: int32(),
    errorCode: int16(),
    errorMessage: string({ nullable: true }),
  },
);

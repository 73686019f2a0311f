import type { Ports } from "../../../base/ports.ts";
import type { MechanismConfig, SaslListenerConfig } from "../../config/sasl.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import type { SaslExchange } from "./mechanism.ts";
import { plainMechanism } from "./plain.ts";
import { scramMechanism } from "./scram.ts";
import type { EnabledMechanism, SaslListener } from "./session.ts";

export interface SaslDependencies extends Pick<Ports, "clock" | "logger" | "random"> {
  /** Returns the current SCRAM credentials of the cluster. */
  readonly scramCredentials: () => MetadataImage["scramCredentials"];
  /** Registers an action to run when the broker closes. */
  readonly onClose: (close: () => Promise<void>) => void;
}

/**
 * Sets up the mechanisms of the SASL listeners, and returns them by listener name. Throws
 * ConfigError if a JWKS cannot be loaded.
 */
export async function openSaslListeners(
  dependencies: SaslDependencies,
  configs: readonly SaslListenerConfig[],
): Promise<ReadonlyMap<string, SaslListener>> {
  const listeners = new Map<string, SaslListener>();
  for (const config of configs) {
    const mechanisms: EnabledMechanism[] = [];
    for (const { name, maxSessionMs, mechanism } of config.mechanisms) {
      mechanisms.push({ name, maxSessionMs, start: await openMechanism(dependencies, mechanism) });
    }
    const stats = {
      authentication: { successful: 0, failed: 0 },
      reauthentication: { successful: 0, failed: 0 },
      expired: 0,
    };
    listeners.set(config.name, { mechanisms, failureDelayMs: config.failureDelayMs, stats });
  }
  return listeners;
}

async function openMechanism(
  { clock, logger, random, scramCredentials, onClose }: SaslDependencies,
  config: MechanismConfig,
): Promise<SaslExchange> {
  switch (config.kind) {
    case "plain":
      return plainMechanism(config.passwords);
    case "scram":
      return scramMechanism(config.scram, {
        random,
        credentialOf: (user) => scramCredentials().get(user)?.get(config.scram.id),
      });
    case "oauthbearer": {
      // Imported lazily, so that a broker without OAUTHBEARER never loads jose.
      const { Jwks } = await import("./jwks.ts");
      const { oauthBearerMechanism } = await import("./oauthbearer.ts");
      const jwks = await Jwks.open({ clock, logger }, config.jwks);
      onClose(() => jwks.close());
      return oauthBearerMechanism(config.jwt, { clock, keyFor: jwks.keyFor });
    }
  }
}

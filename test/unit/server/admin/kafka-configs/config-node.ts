import type { TypedApiHandler } from "../../../../../src/server/api/api-handler.ts";
import { ConfigAdmin } from "../../../../../src/server/admin/config-admin.ts";
import { topicConfigsOf } from "../../../../../src/server/broker-options.ts";
import { LiveConfig } from "../../../../../src/server/config/layers.ts";
import { resolveConfig } from "../../../../../src/server/config/config.ts";
import { createTopicsHandler } from "../../../../../src/server/api/handlers/19-create-topics.ts";
import { describeConfigsHandler } from "../../../../../src/server/api/handlers/32-describe-configs.ts";
import { alterConfigsHandler } from "../../../../../src/server/api/handlers/33-alter-configs.ts";
import { incrementalAlterConfigsHandler } from "../../../../../src/server/api/handlers/44-incremental-alter-configs.ts";
import { listConfigResourcesHandler } from "../../../../../src/server/api/handlers/74-list-config-resources.ts";
import type { LogLevels } from "../../../../../src/base/log-levels.ts";
import { RootLevel } from "../../../../../src/server/process/logger.ts";
import { brokerOverrides, clusterOverrides } from "../../../../../src/server/metadata/image.ts";
import type { Encodable, Message } from "../../../../../src/protocol/codec/schema.ts";
import { SimWorld } from "../../../../support/sim-world.ts";
import { call, FakeContext } from "../../api/handlers/support.ts";
import { startNode } from "../../lifecycle/sim-node.ts";
import { RecordingLogger } from "../../support/recording-logger.ts";
import type { Case } from "./cases.ts";
import { type ApiName, RECORDED_CONFIG } from "./record.ts";

/**
 * A simulated node with only the metadata and config components, driven through encoded requests.
 */
export class ConfigNode {
  readonly world: SimWorld;
  readonly live: LiveConfig;
  readonly logger: RecordingLogger;
  readonly node: Awaited<ReturnType<typeof startNode>>;
  readonly levels: LogLevels;
  readonly #handlers: Readonly<Record<ApiName, TypedApiHandler<Message, Message>>>;

  private constructor(
    world: SimWorld,
    live: LiveConfig,
    node: Awaited<ReturnType<typeof startNode>>,
  ) {
    this.world = world;
    this.live = live;
    this.node = node;
    this.logger = new RecordingLogger();
    this.levels = new RootLevel("WARN");
    const { manager: metadata } = node;
    const configAdmin = new ConfigAdmin({
      metadata,
      logger: this.logger,
      logLevels: this.levels,
      clock: node.process.clock,
      layers: () => this.live.layers,
      topicConfigs: topicConfigsOf(live.layers.config),
    });
    this.#handlers = {
      createTopics: createTopicsHandler({ metadata }),
      describeConfigs: describeConfigsHandler({ configAdmin }),
      alterConfigs: alterConfigsHandler({ configAdmin }),
      incrementalAlterConfigs: incrementalAlterConfigsHandler({ configAdmin }),
      listConfigResources: listConfigResourcesHandler({ image: () => metadata.image }),
    };
  }

  /** Starts a node configured like the recorded one, plus the properties in `over`. */
  static async start(
    world = new SimWorld(1),
    over: Readonly<Record<string, string>> = {},
  ): Promise<ConfigNode> {
    const settings = Object.entries({ ...RECORDED_CONFIG, ...over }).map(([key, value]) => ({
      key,
      value,
      where: "test",
    }));
    const { config } = resolveConfig(settings);
    const live = new LiveConfig(config);
    const started = await startNode(world, {
      topicConfigs: topicConfigsOf(config),
      brokerText: (key) => live.layers.text(key),
    });
    const update = (image: typeof started.manager.image): void =>
      live.update({ cluster: clusterOverrides(image), broker: brokerOverrides(image, 1) });
    update(started.manager.image);
    started.manager.subscribe(update);
    return new ConfigNode(world, live, started);
  }

  /** Sends a request and returns the decoded response. */
  async send({ api, version, request }: Omit<Case, "name">): Promise<unknown> {
    const context = new FakeContext(version);
    return this.world.run(call(this.#handlers[api], context, request as Encodable<Message>));
  }

  /** Sets configs on one resource and returns the error messages. */
  async set(
    [resourceType, resourceName]: readonly [number, string],
    values: Readonly<Record<string, string>>,
    validateOnly = false,
  ): Promise<readonly (string | null)[]> {
    const configs = Object.entries(values).map(([name, value]) => ({
      name,
      value,
      configOperation: 0,
    }));
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly };
    const response = await this.send({ api: "incrementalAlterConfigs", version: 1, request });
    const { responses } = response as { readonly responses: { errorMessage: string | null }[] };
    return responses.map(({ errorMessage }) => errorMessage);
  }
}

/**
 * Normalizes a response for comparison: drops random ids and throttle times, and keys configs by
 * name.
 */
export function comparable(response: unknown): unknown {
  const copy: unknown = JSON.parse(JSON.stringify(response ?? null), (key, value: unknown) => {
    if (key === "topicId" || key === "throttleTimeMs") return undefined;
    if (!Array.isArray(value) || key !== "configs") return value;
    const entries = value as readonly { readonly name: string }[];
    const byName: Record<string, object> = Object.fromEntries(
      entries.map(({ name, ...rest }) => [name, rest]),
    );
    return byName;
  });
  return copy;
}

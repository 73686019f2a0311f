import { messageOf } from "../../../client/errors.ts";
import type { InterceptorHost, ProxyListener } from "../../wire/kafka/types.ts";
import type { KafkaJvm } from "./jvm.ts";
import type { KafkaViewer } from "./view.ts";
import type { ProxyHost } from "../nodes/proxy-host.ts";
import type { BrokerProcess } from "../nodes/node.ts";

/** The proxy's part of a broker: its listener, the port to open it on, and the host of its interceptor. */
export interface ProxyPart {
  readonly listener: ProxyListener;
  readonly port: number;
  readonly host: ProxyHost;
}

/** One JVM of an Apache Kafka node, and the proxy's listener, which is open only while that JVM serves. */
export class KafkaProcess implements BrokerProcess {
  readonly viewer: KafkaViewer;
  /** Null for a node that is only a controller. */
  readonly proxy: ProxyPart | null;
  readonly exited: Promise<number | string>;
  isListening = false;
  readonly #jvm: KafkaJvm;
  #proxyFailure: string | null = null;

  constructor(jvm: KafkaJvm, viewer: KafkaViewer, proxy: ProxyPart | null) {
    this.#jvm = jvm;
    this.viewer = viewer;
    this.proxy = proxy;
    this.exited = jvm.exited.then(async (code) => {
      viewer.close();
      await proxy?.listener.close();
      proxy?.host.close();
      return this.#proxyFailure === null ? code : "killed by the supervisor";
    });
  }

  get pid(): number | null {
    return this.#jvm.child.pid ?? null;
  }

  get output(): string {
    return this.#proxyFailure ?? this.#jvm.output;
  }

  get isPaused(): boolean {
    return this.#jvm.isPaused;
  }

  /** Opens the listener once the JVM has started. Resolves then, or when the start has failed. */
  async listen(interceptor: InterceptorHost | undefined): Promise<void> {
    const hasStarted = await this.#jvm.started.then(
      () => true,
      () => false,
    );
    if (!hasStarted) return;
    try {
      if (interceptor) await this.proxy?.listener.open(interceptor, { port: this.proxy.port });
      this.isListening = true;
    } catch (error) {
      this.#proxyFailure = `The proxy cannot accept its clients: ${messageOf(error)}`;
      await this.kill();
    }
  }

  async kill(): Promise<void> {
    await this.#jvm.kill();
    await this.exited;
  }

  stop(): Promise<number | string> {
    void this.#jvm.stop();
    return this.exited;
  }

  pause(): void {
    this.#jvm.pause();
  }

  resume(): void {
    this.#jvm.resume();
  }
}

import { z } from "zod";
import { errorMessage } from "../../../../base/errors.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { VersionedFile } from "../../../../base/versioned-file.ts";
import { versionedFile } from "../../../../base/versioned-file.ts";
import { DeliveryError } from "../../destination.ts";
import type { KafkaOptions } from "../topic-facts.ts";

const PIN_VERSION = 1;
const pinSchema = z.object({ clusterId: z.string(), brokers: z.array(z.string()) });

type Pin = z.output<typeof pinSchema>;

/**
 * Knows which cluster is ours. Addresses are used again, and another cluster would take our lines and confirm them.
 * The first cluster that answers at one of `sink.brokers` is ours, and a file remembers it.
 */
export class ClusterPin {
  /** The sinks of one agent share the file, so their checks take turns. */
  static #last: Promise<unknown> = Promise.resolve();
  readonly #options: KafkaOptions;
  readonly #logger: Logger;
  readonly #onReplaced: () => void;
  readonly #file: VersionedFile<Pin> | undefined;
  #id: string | undefined;
  /** The file has `#id`. Only then does a missing file mean that a person has removed it. */
  #isSaved = false;

  /** `onReplaced` is called when another cluster becomes ours. */
  constructor(
    options: KafkaOptions,
    { logger, onReplaced }: { readonly logger: Logger; readonly onReplaced: () => void },
  ) {
    const { clusterFile: path, clusterId } = options;
    this.#options = options;
    this.#logger = logger;
    this.#onReplaced = onReplaced;
    this.#file = path === undefined ? undefined : pinFile(path);
    this.#id = clusterId === "auto" || clusterId === "any" ? undefined : clusterId;
  }

  /** Rejects with DeliveryError if the id is another cluster's. `isConfigured`: the broker is one of `sink.brokers`. */
  check(id: string, { isConfigured }: { readonly isConfigured: boolean }): Promise<void> {
    const checked = ClusterPin.#last.then(async () => {
      const ours = id !== this.#id && isConfigured ? await this.#wanted() : this.#id;
      if (ours !== undefined && ours !== id) throw this.#refusal({ id, ours, isConfigured });
      if (id !== this.#id || !this.#isSaved) await this.#adopt(id);
    });
    ClusterPin.#last = checked.catch(() => undefined);
    return checked;
  }

  /** Undefined: any cluster at `sink.brokers` will do. */
  async #wanted(): Promise<string | undefined> {
    const { clusterId, brokers } = this.#options;
    if (clusterId !== "auto") return clusterId === "any" ? undefined : clusterId;
    if (this.#id !== undefined && !this.#isSaved) return this.#id;
    try {
      return pinnedId(await this.#file?.read(), brokers);
    } catch (cause) {
      throw new DeliveryError(
        "ECLUSTERFILE",
        `${errorMessage(cause)}: remove ${this.#file?.path} to accept the cluster that answers now`,
        { remedy: "wait", cause },
      );
    }
  }

  async #adopt(clusterId: string): Promise<void> {
    const before = this.#id;
    this.#id = clusterId;
    this.#isSaved = false;
    if (before !== undefined && before !== clusterId) {
      this.#logger.warn({ clusterId, before }, "Lines go to another Kafka cluster from now on");
      this.#onReplaced();
    }
    try {
      await this.#file?.write({ clusterId, brokers: [...this.#options.brokers] });
      this.#isSaved = this.#file !== undefined;
    } catch (error) {
      // A full disk must not stop the lines. The next check tries again.
      if (before !== clusterId)
        this.#logger.warn({ reason: errorMessage(error) }, "The id of the Kafka cluster cannot be saved");
    }
  }

  #refusal({ id, ours, isConfigured }: { id: string; ours: string; isConfigured: boolean }): DeliveryError {
    const byFile =
      this.#options.clusterId === "auto" && this.#file !== undefined
        ? `remove ${this.#file.path} (no restart is needed), or `
        : "";
    const cure = isConfigured
      ? `. If the cluster was replaced on purpose, ${byFile}set sink.clusterId: ${id || "any"}`
      : "";
    return new DeliveryError(
      "INCONSISTENT_CLUSTER_ID",
      `it belongs to cluster ${id || "without an id"}, expected ${ours}${cure}`,
      { remedy: isConfigured ? "wait" : "again" },
    );
  }
}

export function pinFile(path: string): VersionedFile<Pin> {
  return versionedFile({
    disk: nodeDisk,
    path,
    version: PIN_VERSION,
    parse: (value) => pinSchema.parse(value),
  });
}

/** The cluster that a pin holds an agent with these brokers to. A config with all new brokers names another cluster on purpose. */
export function pinnedId(pin: Pin | undefined, brokers: readonly string[]): string | undefined {
  return pin?.brokers.some((broker) => brokers.includes(broker)) ? pin.clusterId || undefined : undefined;
}

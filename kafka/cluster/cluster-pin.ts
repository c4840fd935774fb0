import { z } from "zod";
import { errorMessage } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { readOrSetAside, type VersionedFile, versionedFile } from "../../base/fs/versioned-file.ts";
import type { Logger } from "../../base/log/logger.ts";
import { DeliveryError } from "../delivery-error.ts";
import type { KafkaOptions } from "../options.ts";

const PIN_VERSION = 1;
const pinSchema = z.object({ clusterId: z.string(), brokers: z.array(z.string()) });

type Pin = z.output<typeof pinSchema>;

interface PinDeps {
  readonly logger: Logger;
  /** Called when the pin moves to another cluster. */
  readonly onReplaced: () => void;
  /** Called at least once for each accepted cluster, before a connection to it is used. */
  readonly onAdopted?: ((clusterId: string) => void) | undefined;
}

/**
 * Pins the cluster id, because addresses get reused and another cluster would accept and acknowledge our lines. The
 * first cluster that responds at one of `sink.brokers` is trusted, and its id is saved to a file.
 */
export class ClusterPin {
  /** All sinks of an agent share the file, so their checks are serialized. */
  static #last: Promise<unknown> = Promise.resolve();
  readonly #options: KafkaOptions;
  readonly #logger: Logger;
  readonly #onReplaced: () => void;
  readonly #onAdopted: ((clusterId: string) => void) | undefined;
  readonly #file: VersionedFile<Pin> | undefined;
  #id: string | undefined;
  /** `#id` was written to the file. Only then does a missing file mean that an operator removed it. */
  #isSaved = false;

  constructor(options: KafkaOptions, { logger, onReplaced, onAdopted }: PinDeps) {
    const { clusterFile: path, clusterId } = options;
    this.#options = options;
    this.#logger = logger;
    this.#onReplaced = onReplaced;
    this.#onAdopted = onAdopted;
    this.#file = path === undefined ? undefined : pinFile(path);
    this.#id = clusterId === "auto" || clusterId === "any" ? undefined : clusterId;
  }

  /** Rejects with DeliveryError if `id` is not the pinned one. Only a bootstrap server (`isConfigured`) can move the pin. */
  check(id: string, { isConfigured }: { readonly isConfigured: boolean }): Promise<void> {
    const checked = ClusterPin.#last.then(async () => {
      const pinned = id !== this.#id && isConfigured ? await this.#wanted() : this.#id;
      if (pinned !== undefined && pinned !== id) throw this.#mismatchError({ id, pinned, isConfigured });
      if (id !== this.#id || !this.#isSaved) await this.#adopt(id);
    });
    ClusterPin.#last = checked.catch(() => undefined);
    return checked;
  }

  /** The required cluster id, or undefined if any cluster at `sink.brokers` is acceptable. */
  async #wanted(): Promise<string | undefined> {
    const { clusterId, brokers } = this.#options;
    if (clusterId !== "auto") return clusterId === "any" ? undefined : clusterId;
    if (this.#id !== undefined && !this.#isSaved) return this.#id;
    try {
      const pin = this.#file && (await readOrSetAside(this.#file, { disk: nodeDisk, logger: this.#logger }));
      return pinnedId(pin, brokers);
    } catch (cause) {
      throw new DeliveryError(
        "ECLUSTERFILE",
        `${errorMessage(cause)}: make ${this.#file?.path} readable, or remove it to accept the cluster that the brokers now belong to`,
        { remedy: "wait", cause },
      );
    }
  }

  async #adopt(clusterId: string): Promise<void> {
    const before = this.#id;
    this.#id = clusterId;
    this.#isSaved = false;
    this.#onAdopted?.(clusterId);
    if (before !== undefined && before !== clusterId) {
      this.#logger.warn({ clusterId, before }, "switched to a different Kafka cluster");
      this.#onReplaced();
    }
    try {
      await this.#file?.write({ clusterId, brokers: [...this.#options.brokers] });
      this.#isSaved = this.#file !== undefined;
    } catch (error) {
      // A full disk must not stop delivery. The next check retries the write.
      if (before !== clusterId)
        this.#logger.warn({ reason: errorMessage(error) }, "The id of the Kafka cluster cannot be saved");
    }
  }

  #mismatchError({
    id,
    pinned,
    isConfigured,
  }: {
    id: string;
    pinned: string;
    isConfigured: boolean;
  }): DeliveryError {
    const byFile =
      this.#options.clusterId === "auto" && this.#file !== undefined
        ? `remove ${this.#file.path} (no restart is needed), or `
        : "";
    const fix = isConfigured
      ? `. If the cluster was replaced on purpose, ${byFile}set sink.clusterId: ${id || "any"}`
      : "";
    return new DeliveryError(
      "INCONSISTENT_CLUSTER_ID",
      `it belongs to cluster ${id || "(no ID)"}, expected ${pinned}${fix}`,
      { remedy: isConfigured ? "wait" : "retry" },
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

/** The pinned id, if it applies. A config that shares no broker with the pin is an intentional change of cluster. */
export function pinnedId(pin: Pin | undefined, brokers: readonly string[]): string | undefined {
  return pin?.brokers.some((broker) => brokers.includes(broker)) ? pin.clusterId || undefined : undefined;
}

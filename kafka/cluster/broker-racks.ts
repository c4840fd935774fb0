import { z } from "zod";
import { errorMessage } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { type VersionedFile, versionedFile } from "../../base/fs/versioned-file.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { MetadataResponse } from "../protocol/metadata.ts";

/** In the directory of the file that pins the cluster. */
export const RACKS_FILE = "kafka-racks.json";

const RACKS_VERSION = 1;
/** Removed brokers can't be told from offline ones. Above this number, only the online brokers are kept. */
const BROKERS_MAX = 4096;

interface Saved {
  readonly clusterId: string;
  /** By node id. */
  readonly racks: Readonly<Record<string, string>>;
}

/**
 * Each broker's `broker.rack`. A Metadata response omits offline brokers, although their partitions still list them as
 * replicas. So the racks are remembered, also across restarts.
 */
export class BrokerRacks {
  readonly #path: string | undefined;
  readonly #logger: Logger;
  /** Undefined until the file is read. */
  #known: Saved | undefined;
  #file: "current" | "outdated" | "unwritable" = "current";
  /** Updates are serialized, because several clients share the file. */
  #last: Promise<void> = Promise.resolve();

  /** Without a `path`, the racks are kept in memory only. */
  constructor(path: string | undefined, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
  }

  of(nodeId: number): string | undefined {
    return this.#known?.racks[nodeId];
  }

  /** Resolves when a change is saved. Never rejects, because a full disk must not stop delivery. */
  update(response: Pick<MetadataResponse, "clusterId" | "racks">): Promise<void> {
    this.#last = this.#last.then(() => this.#update(response));
    return this.#last;
  }

  async #update({ clusterId, racks: online }: Pick<MetadataResponse, "clusterId" | "racks">): Promise<void> {
    this.#known ??= await this.#read();
    const before = this.#known?.clusterId === clusterId ? this.#known.racks : {};
    const racks: Record<string, string> = Object.keys(before).length > BROKERS_MAX ? {} : { ...before };
    for (const [nodeId, rack] of online) {
      if (rack === "") delete racks[nodeId];
      else racks[nodeId] = rack;
    }
    this.#known = { clusterId, racks };
    // Integer keys are always in ascending order.
    if (this.#file === "current" && JSON.stringify(racks) !== JSON.stringify(before)) this.#file = "outdated";
    if (this.#file === "current") return;
    try {
      await this.#open()?.write(this.#known);
      this.#file = "current";
    } catch (error) {
      if (this.#file === "outdated")
        this.#logger.warn({ reason: errorMessage(error) }, "cannot save the brokers' racks");
      this.#file = "unwritable";
    }
  }

  async #read(): Promise<Saved | undefined> {
    try {
      return await this.#open()?.read();
    } catch (error) {
      this.#logger.warn({ reason: errorMessage(error) }, "saved racks of the brokers are ignored");
      return undefined;
    }
  }

  #open(): VersionedFile<Saved> | undefined {
    if (this.#path === undefined) return undefined;
    const parse = (value: unknown) =>
      z.object({ clusterId: z.string(), racks: z.record(z.string(), z.string()) }).parse(value);
    return versionedFile({ disk: nodeDisk, path: this.#path, version: RACKS_VERSION, parse });
  }
}

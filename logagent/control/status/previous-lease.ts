import { z } from "zod";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type VersionedFile, versionedFile } from "../../../base/versioned-file.ts";

/** Each start takes a lease, and so does each long time without the store. A backup is seldom older than so many of them. */
export const LEASES_KEPT_MAX = 64;

const leaseSchema = z.string().regex(/^[0-9a-f]{1,16}$/);
const contentSchema = z.object({
  lease: leaseSchema,
  key: z.string().optional(),
  /** The newest first. Absent: an older agent wrote the file. */
  earlier: z.array(leaseSchema).optional(),
});

/**
 * The lease of the agent that used this data folder last. After a crash its status key lives on until the lease runs out;
 * by this file the next agent knows the key as its own, and not as another agent's. The file has the leases before that one
 * too, because a restore of the store brings back a status key under one of them. Trouble with the file is logged: it costs a
 * wait for the lease's end, no more.
 */
export class PreviousLease {
  readonly #file: VersionedFile<z.output<typeof contentSchema>>;
  readonly #log: Logger;
  /** In hexadecimal, the newest first. */
  #leases: readonly string[] = [];

  constructor(options: { readonly disk: Disk; readonly path: string; readonly log: Logger }) {
    const { disk, path, log } = options;
    this.#file = versionedFile({ disk, path, version: 1, parse: (value) => contentSchema.parse(value) });
    this.#log = log;
  }

  /** A lease for another status key may be that of a living agent, whose disk was cloned. */
  async read(key: string): Promise<bigint | undefined> {
    try {
      const found = await this.#file.read();
      if (found === undefined || (found.key ?? key) !== key) return undefined;
      this.#leases = [found.lease, ...(found.earlier ?? [])];
      return BigInt(`0x${found.lease}`);
    } catch (error) {
      this.#log.warn({ reason: errorMessage(error) }, "previous lease not readable");
      return undefined;
    }
  }

  /** Whether `read` has found the lease, or `write` was given it. */
  wasOurs(lease: bigint): boolean {
    return this.#leases.includes(lease.toString(16));
  }

  async write(lease: bigint, key: string): Promise<void> {
    const earlier = this.#leases.slice(0, LEASES_KEPT_MAX - 1);
    this.#leases = [lease.toString(16), ...earlier];
    try {
      await this.#file.write({ lease: lease.toString(16), key, earlier });
    } catch (error) {
      this.#log.warn({ file: this.#file.path, reason: errorMessage(error) }, "lease not kept on disk");
    }
  }
}

import { z } from "zod";
import type { Disk } from "../../../base/fs/disk.ts";
import { type VersionedFile, versionedFile } from "../../../base/fs/versioned-file.ts";
import { hostWatermarksSchema } from "../../../conf/fleet/watermark.ts";
import { dataPath } from "../../state/data-files.ts";
import { itemSchema } from "../../state/losses/ledger-item.ts";

const routingSchema = z.object({
  /** The topic of an entry with metadata, which checkpoints have only with default values. */
  template: z.string().optional(),
  routes: z.array(z.object({ topic: z.string() })).optional(),
});

/** 0.5.0 neither writes nor reads the optional fields. It uses `gaps`, which is a summary of `ledger`. */
const fileSchema = hostWatermarksSchema.extend({
  entries: z.array(z.tuple([z.string(), z.number()])),
  /** The keys in `entries` that the config still had. */
  running: z.array(z.string()).optional(),
  /** By key in `entries`, for those with metadata or routes. */
  routings: z.array(z.tuple([z.string(), routingSchema])).optional(),
  /** By key in `entries`. See `OwedSince`. */
  owedSince: z.array(z.tuple([z.string(), z.number()])).optional(),
  ledger: z.array(itemSchema).optional(),
  /** See `RunOutcome`. */
  failedSinceMs: z.number().optional(),
  savedAtMs: z.number(),
  /** The processes that have written the key from this data directory, newest first. */
  instances: z.array(z.string()),
});

export type SavedRouting = z.output<typeof routingSchema>;
export type SavedWatermarks = z.output<typeof fileSchema>;

export function watermarkFile(disk: Disk, dataDir: string): VersionedFile<SavedWatermarks> {
  return versionedFile({
    disk,
    path: dataPath(dataDir, "watermarks"),
    version: 1,
    parse: (value) => fileSchema.parse(value),
  });
}

import { dirname } from "node:path";
import { z } from "zod";
import { errorMessage } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";
import { isUnreadable, versionedFile } from "../../base/fs/versioned-file.ts";
import type { Logger } from "../../base/log/logger.ts";
import { unambiguousActivePaths } from "../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { isAtItsPath } from "../files/stat.ts";
import { topicOfFile } from "../pipeline/rules/path-variables.ts";
import { OFFLINE_STAMP } from "../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { bytesHash, checkpointSchema, count } from "./format.ts";

interface MigrationDeps {
  readonly path: string;
  readonly disk: Disk;
  readonly checkpoints: CheckpointStore;
  readonly logger: Logger;
}

/**
 * Agents before 0.4.0 kept the start of a new exactly-once entry in a file of its own until the brokers responded. This
 * turns the file into offline checkpoints, and removes it once they are durable. Rejects if the file is unreadable.
 */
export async function migrateBeginnings(entries: readonly FileEntry[], deps: MigrationDeps): Promise<void> {
  const { path, disk, checkpoints, logger } = deps;
  const parse = (value: unknown) => contentSchema.parse(value);
  try {
    const content = await versionedFile({ disk, path, version: 1, parse }).read();
    for (const beginning of content?.beginnings ?? []) {
      const entry = entries.find((one) => one.path === beginning.entry);
      if (entry !== undefined && !checkpoints.wasApplied(entry.path)) enter(entry, beginning, checkpoints);
    }
  } catch (error) {
    if (isUnreadable(error)) throw error;
    logger.error(
      { reason: errorMessage(error) },
      "cannot read the start state of new exactly-once entries; files rotated since their first start are not shipped",
    );
  }
  await checkpoints.persisted();
  // A file that stays is harmless, because its entries count as applied.
  if (checkpoints.failure === undefined) await disk.remove(path).catch(() => undefined);
}

function enter(entry: FileEntry, { atMs, files }: Beginning, checkpoints: CheckpointStore): void {
  for (const { folder, ...file } of files) {
    // The first scan decides whether a file with a rotated name is a log of its own.
    const isLeftToScan =
      file.offset === 0 && unambiguousActivePaths(file.path).length > 0 && isAtItsPath(file);
    if (isLeftToScan || checkpoints.find(file).length > 0) continue;
    checkpoints.create({
      ...file,
      ...(folder !== dirname(file.path) && { folder }),
      foundAtMs: file.seenAtMs,
      entry: entry.path,
      topic: topicOfFile(entry, file.path),
      mirrored: OFFLINE_STAMP,
    });
  }
  checkpoints.markApplied(entry.path, atMs);
}

const fileSchema = checkpointSchema
  .omit({ id: true, entry: true, topic: true })
  .extend({
    dev: checkpointSchema.shape.dev.transform(BigInt),
    ino: checkpointSchema.shape.ino.transform(BigInt),
    birthtimeNs: checkpointSchema.shape.birthtimeNs.transform(BigInt),
    folder: z.string(),
    furthest: z.object({ to: count, tail: bytesHash }).exactOptional(),
    writtenAtMs: z.number(),
  })
  .refine(({ seen, offset }) => seen >= offset);
const beginningSchema = z.object({ entry: z.string(), atMs: z.number(), files: z.array(fileSchema) });
const contentSchema = z.object({ beginnings: z.array(beginningSchema) });

type Beginning = z.output<typeof beginningSchema>;

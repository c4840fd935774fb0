import { z } from "zod";
import { isUnreadable } from "../../../base/fs/versioned-file.ts";
import { dataPath } from "../../state/data-files.ts";
import { lastGoodFile } from "../config/last-good.ts";
import type { ControlDeps } from "../control-deps.ts";

export const idOwnerSchema = z.object({
  /** The agent ID. */
  ip: z.string(),
  /** With `ip: auto`, the last detected address. A clone keeps the original's agent ID until its address has a config. */
  address: z.string().optional(),
});

/** The agent that the IDs in `pos` belong to. Clones with equal machine fingerprints differ only in this. */
export type IdOwner = Readonly<z.output<typeof idOwnerSchema>>;

/** A renamed host can't be distinguished from a clone, so it counts as another owner too. */
export function isOtherOwner(stored: IdOwner, now: IdOwner): boolean {
  return stored.ip !== now.ip || (now.address !== undefined && now.address !== (stored.address ?? stored.ip));
}

/** Agents before 0.3.0 stored neither an owner nor a configured ID, but the key of their last good config has the ID. */
export async function ownerOfLastGood({
  disk,
  config,
}: Pick<ControlDeps, "disk" | "config">): Promise<IdOwner | undefined> {
  const lastGood = await lastGoodFile(disk, dataPath(config.dataDir, "lastGood"))
    .read()
    .catch((error: unknown) => {
      // The session reports a damaged file. An unreadable one may name another owner, whose file IDs must be renewed.
      if (isUnreadable(error)) throw error;
    });
  const [prefix = "", suffix = ""] = config.store.key.split("%s");
  const key = lastGood?.key;
  if (!key?.startsWith(prefix) || !key.endsWith(suffix)) return undefined;
  return { ip: key.slice(prefix.length, key.length - suffix.length) };
}

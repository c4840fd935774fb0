import { existsSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CodedError, errorCode } from "../../../base/errors.ts";
import { type FolderLock, lockFolder } from "../../../base/fs/folder-lock.ts";
import { localAddresses } from "./local-addresses.ts";
import type { MemberAddress } from "./local-member.ts";

const FILE = "cluster.json";
const fileSchema = z.object({
  members: z.array(z.object({ name: z.string(), clientUrl: z.string(), peerUrl: z.string() })).min(1),
});

export interface ClusterFolder {
  readonly lock: FolderLock;
  readonly addresses: readonly MemberAddress[];
}

/**
 * Locks `folder` for a cluster of `size` members. Reuses an existing cluster and its addresses if `keep` is true. A new
 * cluster gets etcd's default ports if they are free. Throws CodedError "ELOCKED" if another process uses the folder,
 * and "EFOLDER" if the size differs.
 */
export async function openClusterFolder(
  folder: string,
  { size, keep }: { readonly size: number; readonly keep: boolean },
): Promise<ClusterFolder> {
  const lock = await lockFolder(folder);
  try {
    return { lock, addresses: await addressesIn(folder, size, keep) };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function addressesIn(folder: string, size: number, keep: boolean): Promise<readonly MemberAddress[]> {
  const path = join(folder, FILE);
  const present = await readAddresses(path);
  if (present !== undefined && keep) {
    if (present.length === size) return present;
    throw new CodedError(
      "EFOLDER",
      `Cannot resume the cluster in ${folder}: it has ${present.length} members, but --members is ${size}`,
    );
  }
  const addresses = await localAddresses({ size, preferDefaults: true });
  for (const { name } of [...(present ?? []), ...addresses]) {
    const memberFolder = join(folder, name);
    if (!keep) await rm(memberFolder, { recursive: true, force: true });
    else if (existsSync(memberFolder)) {
      throw new CodedError(
        "EFOLDER",
        `Cannot create a cluster in ${folder}: ${memberFolder} exists, but ${FILE} is missing`,
      );
    }
  }
  await writeFile(path, `${JSON.stringify({ members: addresses }, null, 2)}\n`);
  return addresses;
}

async function readAddresses(path: string): Promise<readonly MemberAddress[] | undefined> {
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
  try {
    return fileSchema.parse(JSON.parse(text)).members;
  } catch (error) {
    throw new CodedError("EFOLDER", `Cannot read ${path}: expected a list of member addresses`, {
      cause: error,
    });
  }
}

import { dataPath } from "../../../logagent/state/data-files.ts";
import { MemoryDisk } from "../../support/fakes/memory-disk.ts";

/** A disk for a data folder, whose calls take no turn of the event loop. */
export function quickDisk(): MemoryDisk {
  return Object.assign(new MemoryDisk(), { turn: async () => undefined });
}

/** Another disk with the files that a data directory and its checkpoint folder have now. */
export async function copyOfDataDir(
  disk: MemoryDisk,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<MemoryDisk> {
  const copy = quickDisk();
  for (const folder of [from, dataPath(from, "checkpoints")]) {
    const target = folder.replace(from, to);
    await copy.makeFolder(target);
    for (const name of await disk.list(folder)) {
      await copy.open(`${target}/${name}`, { create: true });
      copy.overwrite(`${target}/${name}`, Buffer.from(disk.bytes(`${folder}/${name}`)));
    }
    await copy.syncFolder(target);
  }
  return copy;
}

import { MemoryDisk } from "../../support/fakes/memory-disk.ts";

/** A disk for a data folder, whose calls take no turn of the event loop. */
export function quickDisk(): MemoryDisk {
  return Object.assign(new MemoryDisk(), { turn: async () => undefined });
}

/** Another disk with the files that this folder has now. */
export async function copyOfFolder(disk: MemoryDisk, folder: string): Promise<MemoryDisk> {
  const copy = quickDisk();
  await copy.makeFolder(folder);
  for (const name of await disk.list(folder)) {
    const path = `${folder}/${name}`;
    await copy.open(path, { create: true });
    copy.overwrite(path, Buffer.from(disk.bytes(path)));
  }
  await copy.syncFolder(folder);
  return copy;
}

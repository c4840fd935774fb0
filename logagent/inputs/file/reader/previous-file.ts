import { closeSync } from "node:fs";
import type { Abortable } from "../../../../base/async/abort.ts";
import { errorCode } from "../../../../base/errors.ts";
import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import { eachChunk, isCompressed } from "../../../files/decompress.ts";
import { openAgain } from "../../../files/open.ts";
import { bytesAt } from "../../../files/probe.ts";
import { msOf } from "../../../files/times.ts";
import { stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { DirectoryView, type NameMatch } from "../rotation/directory-view.ts";
import type { SourceContext } from "../task/context.ts";
import type { Shipment } from "./read-chunk.ts";

/** At least the last `count` bytes of the newest rotated file before this one, which may be an archive. Undefined if there is none. */
export async function endOfPreviousFile(
  { file, checkpoint, abort }: Shipment,
  context: SourceContext,
  count: number,
): Promise<Buffer | "unreadable" | undefined> {
  const view = new DirectoryView(context, abort, { isShared: true });
  const matches = await view.namedAfter({ path: checkpoint.path, checkpoints: [], active: undefined }, []);
  const known = [...context.deps.checkpoints.ofPath(checkpoint.path)].flatMap((one) => [
    stableKeyOf(one),
    one.archiveKey,
  ]);
  // `app.1.log` may be a log of its own.
  const isRotated = ({ name, identity }: NameMatch) =>
    name.isAppended || known.includes(stableKeyOf(identity));
  const [newest] = matches
    .flatMap((match) => (isRotated(match) && view.stat(match)) || [])
    .filter(
      ({ stats }) =>
        stats.ino !== checkpoint.ino &&
        Math.floor(msOf(stats.mtimeNs)) <= (file.archiveMtimeMs ?? file.mtimeMs),
    )
    .sort((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs));
  if (newest === undefined) return undefined;
  const read = async () => {
    const opened = openAgain(newest, context.openLimits);
    if (opened.kind !== "open") return "unreadable";
    const { fd, stats } = opened;
    try {
      return isCompressed(fd)
        ? await endOfArchive(fd, count, abort)
        : bytesAt(fd, Math.max(0, Number(stats.size) - count), count);
    } catch (error) {
      if (errorCode(error) !== undefined && !abort.signal.aborted) return "unreadable";
      throw error;
    } finally {
      closeSync(fd);
    }
  };
  // The queue limits how many archives are decompressed at once.
  return await (isCompressedName(newest.path) ? context.deps.scans.run(read, abort) : read());
}

async function endOfArchive(fd: number, count: number, abort: Abortable): Promise<Buffer | "unreadable"> {
  const chunks: Buffer[] = [];
  let length = 0;
  const isIntact = await eachChunk(fd, abort, (chunk) => {
    chunks.push(chunk);
    length += chunk.length;
    while (length - (chunks[0]?.length ?? 0) >= count) length -= chunks.shift()?.length ?? 0;
    return true;
  });
  return isIntact ? Buffer.concat(chunks) : "unreadable";
}

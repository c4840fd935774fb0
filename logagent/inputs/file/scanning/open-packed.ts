import { closeSync, fstatSync } from "node:fs";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { endedNs, mayBeGrowing } from "../compressed/packed-times.ts";
import { unpack, whyUnreadable } from "../compressed/unpack.ts";
import { Probe } from "../disk/probe.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { digestOfFile } from "../identity/digest.ts";
import { holdsShipped } from "../identity/file-hash.ts";
import { resume } from "../identity/record-of-file.ts";
import { endWithCopy, writeOff } from "../losses/write-off.ts";
import { aboutOf, type Opening, openSighted, type StepResult } from "./opening.ts";

/** Unpacks a compressed file into the data folder, and holds that content. Rejects with the signal's reason. */
export async function openPacked(
  opening: Opening,
  record: Checkpoint,
  held: HeldFiles,
  { signal }: { readonly signal: AbortSignal },
): Promise<StepResult> {
  const { context } = held;
  const { checkpoints, clock } = context.deps;
  const { folder } = checkpoints;
  const { path } = opening.file;
  const opened = openSighted(opening, context);
  if (typeof opened === "string") return opened;
  // Unpacking may take minutes.
  checkpoints.writeNewIds();
  let fd: number | undefined;
  try {
    fd = await unpack(opened.fd, {
      folder,
      name: `unpacked-${record.id}`,
      endedAtNs: endedNs(opened.stats),
      signal,
    });
    context.problems.clear(aboutOf(opening));
    if (!context.owns(record)) return "found";
    if (fd === undefined || !holdsShipped(fd, record)) {
      const reason = (fd === undefined ? undefined : record.cutBy) ?? whyUnreadable(opened.fd);
      if (reason === "compressed, and damaged" && mayBeGrowing(opened.stats, clock.wallMs()))
        return "changed";
      if (fd === undefined)
        context.logger.error({ path, file: record.id, reason }, "compressed file cannot be read");
      writeOff(record, reason, context);
      return "written off";
    }
    resume(record, context);
    endWithCopy(record, digestOfFile(fd, fstatSync(fd).size), context);
    held.hold(opening.generation, record, {
      probe: new Probe(fd),
      isUnpacked: true,
      packedMtimeMs: Number(opened.stats.mtimeMs),
    });
    context.logger.info(
      { path, file: record.id },
      record.isPacked === true ? "reading compressed file" : "resuming in compressed file",
    );
    return "open";
  } catch (error) {
    if (signal.aborted || errorCode(error) === undefined) throw error;
    context.problems.set(
      aboutOf(opening),
      problem("decompression-failed", { path, folder, reason: errorMessage(error) }),
    );
    return "found";
  } finally {
    closeSync(opened.fd);
    if (fd !== undefined && !opening.generation.isHeld) closeSync(fd);
  }
}

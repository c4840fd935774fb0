import { createReadStream } from "node:fs";
import { fileProblem } from "../../../base/errors.ts";
import { type Io, inputOf } from "../../cli/io.ts";
import { type FleetStore, readFleetKeys } from "../fleet-keys.ts";
import { badFile, FILE_BYTES_MAX, parseFleetFile } from "./fleet-file.ts";
import { makePlan, type Plan } from "./make-plan.ts";

export interface PlanSource extends FleetStore {
  /** A path, or "-" for stdin. */
  readonly file: string;
  readonly io: Pick<Io, "input">;
  /** Delete what the file doesn't mention. */
  readonly prune?: boolean;
}

/** Read-only. Throws CommandFailed for an invalid file before it reads the fleet's keys. */
export async function readPlan(source: PlanSource): Promise<Plan> {
  const name = source.file === "-" ? "standard input" : source.file;
  const file = parseFleetFile(name, await readBytes(name, source));
  return makePlan(file, await readFleetKeys(source), { prune: source.prune ?? false });
}

/** Enforces the limit while reading, because a pipe has no size and may never end. */
async function readBytes(name: string, { file, io, signal }: PlanSource): Promise<Buffer> {
  const stream = file === "-" ? undefined : createReadStream(file);
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of inputOf({ input: stream ?? io.input, signal })) {
      bytes += chunk.length;
      if (bytes > FILE_BYTES_MAX) break;
      chunks.push(chunk);
    }
  } catch (error) {
    signal.throwIfAborted();
    throw badFile(name, [fileProblem(error)]);
  } finally {
    stream?.destroy();
  }
  if (bytes <= FILE_BYTES_MAX) return Buffer.concat(chunks);
  throw badFile(name, [
    `it is larger than ${FILE_BYTES_MAX / 2 ** 20} MiB: split it, or use groups to share entries between hosts`,
  ]);
}

import type { Arrival, MayRepeat } from "./account.ts";
import { type Format, headHash } from "./lines.ts";
import type { Killed } from "./watched-agent.ts";

/** A line may be resent after a kill if it was not checkpointed yet. Checkpoints lag by up to a second. */
export function mayRepeat(killed: readonly Killed[], format: Format): MayRepeat {
  return (repeat, number, first) => {
    const kill = killed.find(({ run }) => first.run <= run && repeat.run > run);
    return kill !== undefined && durableOffset(kill, first, number, format) <= first.offset;
  };
}

/** The checkpointed offset of the file that a line came from. */
function durableOffset({ records }: Killed, arrival: Arrival, number: number, format: Format): number {
  const rowBytes = Buffer.byteLength(format.row(number));
  const firstNumber = number - arrival.offset / rowBytes;
  // The offset is not at a row boundary, so this is not one of the writer's files.
  if (!Number.isInteger(firstNumber)) return Number.POSITIVE_INFINITY;
  const ofFile = records.filter(
    ({ fingerprint: { length, hash } }) => length > 0 && headHash(format, firstNumber, length) === hash,
  );
  return Math.max(0, ...ofFile.map(({ offset }) => offset));
}

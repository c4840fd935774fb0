import type { Arrival, MayRepeat } from "./account.ts";
import { type Format, headHash } from "./lines.ts";
import type { Killed } from "./watched-agent.ts";

/**
 * May this line come again? After a kill it may when its acknowledgement was not yet in the checkpoints, which are a second old at
 * most.
 */
export function mayRepeat(killed: readonly Killed[], format: Format): MayRepeat {
  return (repeat, number, first) => {
    const kill = killed.find(({ run }) => first.run <= run && repeat.run > run);
    return kill !== undefined && durableOffset(kill, first, number, format) <= first.offset;
  };
}

/** Up to where the checkpoints had the file that a line came from. */
function durableOffset({ records }: Killed, arrival: Arrival, number: number, format: Format): number {
  const rowBytes = Buffer.byteLength(format.row(number));
  const firstNumber = number - arrival.offset / rowBytes;
  // No line begins there: it is another file than the writer's.
  if (!Number.isInteger(firstNumber)) return Number.POSITIVE_INFINITY;
  const ofFile = records.filter(
    ({ fingerprint: { length, hash } }) => length > 0 && headHash(format, firstNumber, length) === hash,
  );
  return Math.max(0, ...ofFile.map(({ offset }) => offset));
}

import { bytesAt, type FileBytes } from "../disk/probe.ts";

const HEAD_BYTES = 1024;
/** One random byte in ten is a control character. Text has hardly any. */
const CONTROL_SHARE_MAX = 0.04;
/** There are 27 kinds. A log that separates its fields with control characters uses only a few. */
const CONTROL_KINDS_MIN = 10;

/** Does a file begin with random bytes, as `shred` writes them? Throws what `read` throws. */
export function isNoise(file: FileBytes): boolean {
  const head = bytesAt(file, 0, HEAD_BYTES);
  const controls = head.filter(isControl);
  // Text in UTF-16 has such bytes too, but many different ones only in one half of its units.
  const kindsIn = (half: number) =>
    new Set(head.filter((byte, at) => at % 2 === half && isControl(byte))).size;
  return (
    controls.length > head.length * CONTROL_SHARE_MAX && Math.min(kindsIn(0), kindsIn(1)) >= CONTROL_KINDS_MIN
  );
}

/** Tabs, line ends, colours and zeros are normal in logs. */
function isControl(byte: number): boolean {
  return byte > 0 && byte < 32 && byte !== 9 && byte !== 10 && byte !== 13 && byte !== 27;
}

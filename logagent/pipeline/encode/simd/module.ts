import { COMPILED } from "./compiled.ts";

type Constant =
  | "INPUT"
  | "INPUT_BYTES"
  | "OUTPUT"
  | "OUTPUT_BYTES"
  | "TEMPLATE"
  | "TEMPLATE_BYTES"
  | "STARTS"
  | "ENDS"
  | "POSITIONS"
  | "LINES_MAX"
  | "SLOTS"
  | "SLOT_BYTES"
  | "FIRST_SLOT"
  | "SLOT_STEP";

/** lines.as describes them. */
interface Exports extends Record<Constant | "bytesDone", { readonly value: number }> {
  readonly memory: { readonly buffer: ArrayBuffer };
  scan(input: number, origin: number, length: number, linesMax: number, lineBytesMax: number): number;
  encode(
    input: number,
    origin: number,
    inputBytes: number,
    lines: number,
    output: number,
    room: number,
    firstOffsetDelta: number,
    frontBytes: number,
    keyBytes: number,
    headersBytes: number,
    digits: number,
    base: number,
  ): number;
  fold(input: number, length: number, register: number): number;
}

/** The module of lines.as, with a view of each area of its memory. That memory never grows. */
export interface SimdModule
  extends Record<"input" | "output" | "template", Buffer>,
    Record<"starts" | "ends" | "positions", Uint32Array> {
  readonly exports: Exports;
  readonly slots: readonly Buffer[];
  /** Do these bytes stand in its memory? Their `byteOffset` is then their address. */
  holds(bytes: Uint8Array): boolean;
}

/** Node's types do not have it. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
};

let loaded: { readonly module: SimdModule | undefined } | undefined;

/** An agent with quiet files never loads it. Undefined: this process can't run it. */
export function simdModule(): SimdModule | undefined {
  loaded ??= { module: load() };
  return loaded.module;
}

/** The bytes [from, to) in the module's memory: where they stand, or else a copy of as many as fit into its window. */
export function placeInModule(
  simd: SimdModule,
  bytes: Buffer,
  [from, to]: readonly [number, number],
): Buffer {
  return simd.holds(bytes)
    ? bytes.subarray(from, to)
    : simd.input.subarray(0, bytes.copy(simd.input, 0, from, to));
}

function load(): SimdModule | undefined {
  let exports: Exports;
  try {
    ({ exports } = new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(COMPILED, "base64"))));
  } catch {
    // WebAssembly is off, the processor has no SIMD, or `ulimit -v` leaves no room for the guard pages of its memory.
    return undefined;
  }
  // WebAssembly is little-endian everywhere, and typed arrays are not.
  if (new Uint8Array(Uint16Array.of(1).buffer)[0] !== 1) return undefined;
  const { buffer } = exports.memory;
  const bytes = (area: "INPUT" | "OUTPUT" | "TEMPLATE") =>
    Buffer.from(buffer, exports[area].value, exports[`${area}_BYTES`].value);
  const numbers = (area: Constant) => new Uint32Array(buffer, exports[area].value, exports.LINES_MAX.value);
  return {
    exports,
    slots: Array.from({ length: exports.SLOTS.value }, (_, slot) =>
      Buffer.from(
        buffer,
        exports.FIRST_SLOT.value + slot * exports.SLOT_STEP.value,
        exports.SLOT_BYTES.value,
      ),
    ),
    holds: (some) => some.buffer === buffer,
    input: bytes("INPUT"),
    output: bytes("OUTPUT"),
    template: bytes("TEMPLATE"),
    starts: numbers("STARTS"),
    ends: numbers("ENDS"),
    positions: numbers("POSITIONS"),
  };
}

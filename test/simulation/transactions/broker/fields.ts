// The types of Kafka's protocol guide. No code is shared with the agent, so a bug on either side is exposed.

/** A read position in a message. */
export interface Cursor extends Layout {
  readonly bytes: Buffer;
  at: number;
}

export interface Layout {
  readonly version: number;
  /** KIP-482: lengths are varints, and each struct ends in tagged fields. */
  readonly isFlexible: boolean;
}

export interface Field<Value> {
  read(from: Cursor): Value;
  write(to: number[], value: Value, layout: Layout): void;
}

export type ValueOf<Of> = Of extends Field<infer Value> ? Value : never;

export const int8 = integer(1);
export const int16 = integer(2);
export const int32 = integer(4);
/** The model's offsets, timestamps and ids fit in 48 bits. */
export const int64: Field<number> = {
  read(from) {
    from.at += 8;
    return Number(from.bytes.readBigInt64BE(from.at - 8));
  },
  write(to, value) {
    int32.write(to, Math.floor(value / 2 ** 32), PLAIN);
    int32.write(to, value % 2 ** 32, PLAIN);
  },
};

export const PLAIN: Layout = { version: 0, isFlexible: false };

/** Null decodes as an empty buffer. */
export const bytes = sized(int32);
const shortBytes = sized(int16);

/** Null decodes as the empty string. */
export const string: Field<string> = {
  read: (from) => shortBytes.read(from).toString(),
  write: (to, value, layout) => shortBytes.write(to, Buffer.from(value), layout),
};

export function array<Item>(item: Field<Item>): Field<readonly Item[]> {
  return {
    read: (from) => Array.from({ length: readLength(from, int32) }, () => item.read(from)),
    write(to, items, layout) {
      writeLength(to, items.length, int32, layout);
      for (const one of items) item.write(to, one, layout);
    },
  };
}

type Shape = Record<string, Field<unknown>>;
type Struct<Of extends Shape> = {
  readonly [Name in keyof Of as Exclude<Name, `_${string}`>]: ValueOf<Of[Name]>;
};

/** Fields whose names start with an underscore are omitted from the type: see {@link fixed}. */
export function struct<Of extends Shape>(shape: Of): Field<Struct<Of>> {
  const fields = Object.entries(shape);
  return {
    read(from) {
      const value: Record<string, unknown> = {};
      for (const [name, field] of fields) value[name] = field.read(from);
      skipTags(from);
      return value as Struct<Of>;
    },
    write(to, value, layout) {
      for (const [name, field] of fields) field.write(to, (value as Record<string, unknown>)[name], layout);
      if (layout.isFlexible) to.push(0);
    },
  };
}

export function structs<Of extends Shape>(shape: Of): Field<readonly Struct<Of>[]> {
  return array(struct(shape));
}

/** A field that exists since version `first`. In earlier versions it decodes as `absent`. */
export function since<Value>(first: number, field: Field<Value>, absent: Value): Field<Value> {
  return {
    read: (from) => (from.version >= first ? field.read(from) : absent),
    write(to, value, layout) {
      if (layout.version >= first) field.write(to, value, layout);
    },
  };
}

/** A field that exists since version `first` and is always encoded as `value`. */
export function fixed<Value>(field: Field<Value>, value: Value, first = 0): Field<unknown> {
  const { read, write } = since(first, field, value);
  return { read, write: (to, _value, layout) => write(to, value, layout) };
}

export function skipTags(from: Cursor): void {
  for (let left = from.isFlexible ? readVarint(from) : 0; left > 0; left -= 1) {
    readVarint(from);
    take(from, readVarint(from));
  }
}

export function take(from: Cursor, length: number): Buffer {
  from.at += length;
  return from.bytes.subarray(from.at - length, from.at);
}

export function readVarint(from: Cursor): number {
  for (let value = 0, weight = 1; ; weight *= 128) {
    const byte = from.bytes.readUInt8(from.at++);
    value += (byte & 127) * weight;
    if (byte < 128) return value;
  }
}

export function writeVarint(to: number[], value: number): void {
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) to.push((rest % 128) + 128);
  to.push(rest);
}

function integer(size: number): Field<number> {
  return {
    read(from) {
      from.at += size;
      return from.bytes.readIntBE(from.at - size, size);
    },
    write(to, value) {
      for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) to.push((value >> shift) & 255);
    },
  };
}

function sized(length: Field<number>): Field<Buffer> {
  return {
    read: (from) => take(from, readLength(from, length)),
    write(to, value, layout) {
      writeLength(to, value.length, length, layout);
      for (const byte of value) to.push(byte);
    },
  };
}

function readLength(from: Cursor, plain: Field<number>): number {
  return Math.max(0, from.isFlexible ? readVarint(from) - 1 : plain.read(from));
}

function writeLength(to: number[], length: number, plain: Field<number>, layout: Layout): void {
  if (layout.isFlexible) writeVarint(to, length + 1);
  else plain.write(to, length, layout);
}

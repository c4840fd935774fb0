import { readFileSync } from "node:fs";
import { isMap, isNode, isScalar, isSeq, LineCounter, parseDocument } from "yaml";
import { CodedError, fileProblem } from "../../../base/errors.ts";
import { decodeText } from "../../../conf/schema/decode-text.ts";

export type Status = "converted" | "unnecessary" | "unsupported";

/** One option of the source config. It is unsupported until a converter claims it. */
export interface Leaf {
  readonly key: string;
  readonly value: unknown;
  readonly file: string;
  readonly line: number | undefined;
  verdict?: { readonly status: Status; readonly note: string };
}

/** The options below a dotted prefix. Reading a value claims it as converted. */
export class Options {
  readonly leaves: readonly Leaf[];
  readonly prefix: string;

  constructor(leaves: readonly Leaf[], prefix = "") {
    this.leaves = leaves.filter(({ key }) => `${key}.`.startsWith(prefix));
    this.prefix = prefix;
  }

  at(name: string): Options {
    return new Options(this.leaves, `${this.prefix}${name}.`);
  }

  get exists(): boolean {
    return this.leaves.length > 0;
  }

  names(): string[] {
    return [
      ...new Set(this.leaves.map(({ key }) => key.slice(this.prefix.length).split(".")[0] ?? "")),
    ].filter(Boolean);
  }

  children(): Options[] {
    return this.names().map((name) => this.at(name));
  }

  /** Reads a value without claiming it. */
  peek(name: string): string | undefined {
    const value = this.leaves.findLast(({ key }) => key === this.prefix + name)?.value;
    return value === undefined || value === null ? undefined : String(value);
  }

  list(name: string, note = ""): string[] {
    const found = this.leaves.filter(({ key }) => key === this.prefix + name);
    for (const leaf of found) leaf.verdict ??= { status: "converted", note };
    return found.flatMap(({ value }) => value ?? []).map(String);
  }

  text(name: string, note = ""): string | undefined {
    return this.list(name, note).at(-1);
  }

  flag(name: string): boolean {
    return /^(true|on|yes|1)$/i.test(this.text(name) ?? "");
  }

  /** Claims everything below the prefix, by dotted name. */
  values(): Record<string, unknown> {
    this.mark("converted", "");
    return Object.fromEntries(
      this.leaves.map(({ key, value }) => [
        key.slice(this.prefix.length),
        Array.isArray(value) ? value : String(value ?? ""),
      ]),
    );
  }

  mark(status: Status, note: string): void {
    for (const leaf of this.leaves) leaf.verdict = { status, note };
  }

  /** Claims the remaining options whose names match. */
  unnecessary(names: RegExp, note: string): void {
    for (const leaf of this.leaves)
      if (names.test(leaf.key.slice(this.prefix.length))) leaf.verdict ??= { status: "unnecessary", note };
  }
}

export function readSource(file: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    throw importError(`Cannot read ${file}: ${fileProblem(cause)}`);
  }
  const decoded = decodeText(bytes);
  if ("problem" in decoded) throw importError(`Cannot read ${file}: ${decoded.problem}`);
  return decoded.text;
}

/** Flattens YAML or JSON, so that nested and dotted keys are the same. A list of scalars is one leaf. */
export function yamlLeaves(file: string, text: string, prefix = ""): Leaf[] {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, merge: true, uniqueKeys: false });
  const [error] = document.errors;
  // The parser's message quotes the source, which may hold a secret.
  if (error) throw importError(`Cannot parse ${file}: ${error.code} at line ${error.linePos?.[0].line}`);
  const walk = (value: unknown, path: string[], line: number): Leaf[] => {
    const node = document.getIn(path, true);
    const isPlaced = isScalar(node) || isSeq(node) || isMap(node);
    const here = isPlaced && isNode(node) && node.range ? lineCounter.linePos(node.range[0]).line : line;
    const members = isObject(value) ? Object.entries(value) : [];
    if (members.length === 0 || (Array.isArray(value) && !value.some(isObject)))
      return [
        {
          key: prefix + path.join("."),
          value: isObject(value) && members.length === 0 ? null : value,
          file,
          line: here,
        },
      ];
    return members.flatMap(([name, member]) => walk(member, [...path, name], here));
  };
  return walk(document.toJS(), [], 1);
}

export function importError(message: string): Error {
  return new CodedError("EBADCONFIG", message);
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

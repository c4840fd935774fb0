import type { Text } from "../encode/byte-writer.ts";
import { type JsonNode, type JsonTree, jsonTree } from "../parse/json-scanner.ts";
import { hasDuplicateKeys, nodeAt, nodeText } from "../parse/json-tree.ts";

/** A line that is a JSON object, in an entry without `parse`. It is valid until the line's bytes change. */
export class JsonLine {
  readonly bytes: Buffer;
  readonly root: JsonNode;
  readonly #isPortable: boolean;

  private constructor(bytes: Buffer, { root, isPortable, repairs }: JsonTree) {
    this.bytes = bytes;
    this.root = root;
    this.#isPortable = isPortable && repairs.length === 0;
  }

  /** Returns undefined unless the text is a JSON object. */
  static parse(line: Text | string): JsonLine | undefined {
    const bytes = typeof line === "string" ? Buffer.from(line) : line.bytes;
    const tree = jsonTree(typeof line === "string" ? { bytes, start: 0, end: bytes.length } : line);
    return tree?.root.kind === "object" ? new JsonLine(bytes, tree) : undefined;
  }

  /** A string or number field, as text. `user.id` also matches `id` nested in `user`. */
  textAt(name: string): string | undefined {
    const node = nodeAt(this.bytes, this.root, name);
    if (node?.kind !== "string" && node?.kind !== "number") return undefined;
    const text = nodeText(this.bytes, node);
    return node.kind === "number" && Number.isSafeInteger(Number(text)) ? String(Number(text)) : text;
  }

  /** A string's value, or a number or boolean as it is written. */
  scalarAt(name: string): string | undefined {
    const node = nodeAt(this.bytes, this.root, name);
    if (node?.kind !== "string" && node?.kind !== "number" && node?.kind !== "literal") return undefined;
    const text = nodeText(this.bytes, node);
    return node.kind === "literal" && text === "null" ? undefined : text;
  }

  /** Whether all consumers can parse the line. */
  get isReadable(): boolean {
    return this.#isPortable && !hasDuplicateKeys(this.bytes, this.root);
  }
}

/** A best-effort lookup in invalid JSON, such as a truncated line. It finds the first field with a name, at any depth. */
export function fieldsOfTruncatedJson(text: string): Pick<JsonLine, "textAt"> | undefined {
  if (!/^\s*\{\s*"/.test(text)) return undefined;
  return {
    textAt: (name) => {
      const label = `"${name.slice(name.lastIndexOf(".") + 1)}":`;
      const at = text.indexOf(label);
      const [, quoted, number] =
        (at === -1 ? null : /^\s*(?:"([^"]*)"|([\d.e+]+)[\s,}])/.exec(text.slice(at + label.length))) ?? [];
      return quoted ?? number;
    },
  };
}

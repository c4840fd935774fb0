import { isAlias, isMap, isScalar, isSeq, type ParsedNode, Scalar, type YAMLMap } from "yaml";
import type { YamlMistake } from "./schema/yaml-issues.ts";

interface Anchored {
  readonly value: unknown;
  /** With those of its own aliases. */
  readonly values: number;
}

/**
 * The value of a document that may have thousands of aliases; the library searches the document for each of them. `<<` takes the fields
 * of another section. `valuesMax` counts what an alias repeats, too: a few lines could stand for billions of values.
 */
export function expandedValue(
  contents: ParsedNode | null,
  { valuesMax }: { readonly valuesMax: number },
): { readonly value: unknown } | YamlMistake {
  const expansion = new Expansion(valuesMax);
  const value = expansion.of(contents);
  return expansion.mistake ?? { value };
}

class Expansion {
  /** The first one. */
  mistake: YamlMistake | undefined;
  readonly #valuesMax: number;
  readonly #anchors = new Map<string, Anchored>();
  #values = 0;

  constructor(valuesMax: number) {
    this.#valuesMax = valuesMax;
  }

  of(node: ParsedNode | null): unknown {
    if (node === null || this.mistake !== undefined) return null;
    const valuesBefore = this.#values;
    const value = this.#valueOf(node);
    if (node.anchor !== undefined)
      this.#anchors.set(node.anchor, { value, values: this.#values - valuesBefore });
    if (this.#values > this.#valuesMax)
      this.#fail(node, `with what its aliases repeat, the file has more than ${this.#valuesMax} values`);
    return value;
  }

  #valueOf(node: ParsedNode): unknown {
    if (isAlias(node)) {
      const anchored = this.#anchors.get(node.source);
      if (anchored === undefined) this.#fail(node, "this alias stands inside of what it repeats");
      this.#values += anchored?.values ?? 0;
      return anchored?.value;
    }
    this.#values += 1;
    if (isSeq(node)) return node.items.map((item) => this.of(item));
    return isMap(node) ? this.#sectionOf(node) : node.value;
  }

  /** Its own fields count before those that it takes from others, and an earlier other before a later one. */
  #sectionOf({ items }: YAMLMap.Parsed): object {
    const fields = new Map<string, unknown>();
    for (const { key, value: node } of items) {
      const name = String(this.of(key));
      const value = this.of(node);
      if (name !== "<<" || !isScalar(key) || key.type !== Scalar.PLAIN) {
        fields.set(name, value);
        continue;
      }
      for (const other of [value].flat()) {
        if (typeof other !== "object" || other === null || Array.isArray(other))
          this.#fail(key, "<< takes the fields of a section, expected an alias of one");
        else for (const [one, part] of Object.entries(other)) if (!fields.has(one)) fields.set(one, part);
      }
    }
    return Object.fromEntries(fields);
  }

  #fail({ range: [offset] }: ParsedNode, sentence: string): void {
    this.mistake ??= { offset, sentence };
  }
}

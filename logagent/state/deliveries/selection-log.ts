import { hash } from "node:crypto";
import { z } from "zod";
import { writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { ENTRIES_MAX } from "../../../conf/collect/parse-config.ts";
import { NO_FILTERS, type SelectionRules, selectionOf } from "../../pipeline/rules/selection.ts";

const VERSION = 1;
/** Room for the current entries and as many former ones. */
const SELECTIONS_MAX = 2 * ENTRIES_MAX;

const fileSchema = z.object({ version: z.literal(VERSION), selections: z.array(z.string()) });

/**
 * The filters and sampling rules that segments of the delivery log refer to, so that a replay can tell what they withheld
 * after the config has changed. An ID is a hash of the rules, so damaged ones are not found.
 */
export class SelectionLog {
  readonly #disk: Disk;
  readonly #path: string;
  /** As JSON, by ID. The least recently applied first. */
  #selections = new Map<string, string>();
  readonly #ids = new WeakMap<SelectionRules, { readonly id: string | undefined }>();
  #isDirty = false;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** Adds the content of the file. Call this before the first flush. */
  restore(content: string): void {
    const saved = fileSchema.safeParse(tryParseJson(content)).data?.selections ?? [];
    this.#selections = new Map([
      ...saved.map((text) => [idOfText(text), text] as const),
      ...this.#selections,
    ]);
  }

  /** Remembers an entry's selection, and returns its ID. Undefined if the entry ships every record. */
  idOf(rules: SelectionRules): string | undefined {
    return this.#ids.getOrInsertComputed(rules, () => ({ id: this.#add(selectionOf(rules)) })).id;
  }

  get(id: string): SelectionRules | undefined {
    const text = this.#selections.get(id);
    if (text === undefined) return undefined;
    const stored: SelectionRules = JSON.parse(text);
    const selection = selectionOf(stored);
    if (selection === undefined || !samplesByField(selection)) return selection;
    return { ...selection, hashesZeroIds: stored.hashesZeroIds ?? true };
  }

  /** Calls must not overlap. Throws disk errors. */
  async flush(): Promise<void> {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    try {
      const text = JSON.stringify({ version: VERSION, selections: [...this.#selections.values()] });
      await writeFileAtomically(this.#disk, this.#path, Buffer.from(text));
    } catch (error) {
      this.#isDirty = true;
      throw error;
    }
  }

  #add(selection: SelectionRules | undefined): string | undefined {
    if (selection === undefined) return undefined;
    const text = JSON.stringify({ ...selection, ...(samplesByField(selection) && { hashesZeroIds: false }) });
    const id = idOfText(text);
    this.#isDirty ||= !this.#selections.has(id);
    this.#selections.delete(id);
    this.#selections.set(id, text);
    if (this.#selections.size > SELECTIONS_MAX)
      for (const oldest of this.#selections.keys().take(1)) this.#selections.delete(oldest);
    return id;
  }
}

const filtersIds = new WeakMap<SelectionRules, string>();

/** A hash of the filters, and of the options that decide what they see. */
export function filtersIdOf(rules: SelectionRules): string {
  return filtersIds.getOrInsertComputed(rules, () =>
    idOfText(JSON.stringify(selectionOf({ ...rules, sample: undefined }) ?? NO_FILTERS)),
  );
}

function idOfText(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 12);
}

function samplesByField({ sample = [] }: SelectionRules): boolean {
  return sample.some(({ by }) => by !== undefined);
}

import { hash } from "node:crypto";
import { readFile, rename, writeFile } from "node:fs/promises";
import { z } from "zod";
import { getOrCompute } from "../../../base/memoize.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { ENTRIES_MAX } from "../../../conf/collect/parse-config.ts";
import { type SelectionRules, selectionOf } from "../../pipeline/rules/selection.ts";

const VERSION = 1;
/** Room for the current entries and as many former ones. */
const SELECTIONS_MAX = 2 * ENTRIES_MAX;

const fileSchema = z.object({ version: z.literal(VERSION), selections: z.array(z.string()) });

/**
 * The filters and sampling rules that segments of the delivery log refer to, so that a replay can tell what they withheld
 * after the config has changed. An ID is a hash of the rules, so damaged ones are not found.
 */
export class SelectionLog {
  readonly #path: string;
  /** As JSON, by ID. The least recently applied first. */
  readonly #selections = new Map<string, string>();
  readonly #ids = new WeakMap<SelectionRules, { readonly id: string | undefined }>();
  #isDirty = false;

  private constructor(path: string) {
    this.#path = path;
  }

  static async open(path: string): Promise<SelectionLog> {
    const log = new SelectionLog(path);
    const { data } = fileSchema.safeParse(tryParseJson(await readFile(path, "utf8").catch(() => "")));
    for (const text of data?.selections ?? []) log.#selections.set(idOfText(text), text);
    return log;
  }

  /** Remembers an entry's selection, and returns its ID. Undefined if the entry ships every record. */
  idOf(rules: SelectionRules): string | undefined {
    return getOrCompute(this.#ids, rules, () => ({ id: this.#add(selectionOf(rules)) })).id;
  }

  get(id: string): SelectionRules | undefined {
    const text = this.#selections.get(id);
    return text === undefined ? undefined : selectionOf(JSON.parse(text));
  }

  /** Calls must not overlap. Throws disk errors. */
  async flush(): Promise<void> {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    try {
      const text = JSON.stringify({ version: VERSION, selections: [...this.#selections.values()] });
      await writeFile(`${this.#path}.tmp`, text, { mode: 0o600, flush: true });
      await rename(`${this.#path}.tmp`, this.#path);
    } catch (error) {
      this.#isDirty = true;
      throw error;
    }
  }

  #add(selection: SelectionRules | undefined): string | undefined {
    if (selection === undefined) return undefined;
    const text = JSON.stringify(selection);
    const id = idOfText(text);
    this.#isDirty ||= !this.#selections.has(id);
    this.#selections.delete(id);
    this.#selections.set(id, text);
    if (this.#selections.size > SELECTIONS_MAX)
      for (const oldest of this.#selections.keys().take(1)) this.#selections.delete(oldest);
    return id;
  }
}

function idOfText(text: string): string {
  return hash("sha256", text, "base64url").slice(0, 12);
}

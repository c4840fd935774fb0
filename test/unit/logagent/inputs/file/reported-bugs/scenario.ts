import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync } from "node:fs";
import { dirname } from "node:path";
import { isCompressedName, uncompressedPath } from "../../../../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../../../../conf/collect/entry.ts";
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import { SEARCH_MS } from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import { compress, kernelTick, losses, openCase, SETTLED_MS, whileDown } from "./tail-case.ts";

/** What happens to the files of one entry, step by step. It remembers the lines that have to arrive. */
export class Scenario implements AsyncDisposable {
  readonly fixture: SourceFixture;
  readonly #expected: string[] = [];
  #running: Running | undefined;

  private constructor(fixture: SourceFixture) {
    this.fixture = fixture;
  }

  static async open(): Promise<Scenario> {
    return new Scenario(await openCase());
  }

  /** The task's problems, with the log directory removed from their text. */
  get notes(): readonly string[] {
    return messagesOf(this.#started.context.problems.list()).map((note) =>
      note.replaceAll(this.fixture.path("/"), ""),
    );
  }

  async start(pattern: string, fields: Partial<FileEntry> = {}): Promise<void> {
    this.#running = this.fixture.start({ ...fields, path: this.fixture.path(pattern) });
    await this.settle();
  }

  settle(): Promise<void> {
    return this.fixture.run(this.#started, SETTLED_MS);
  }

  async whileDown(happens: () => Promise<void>): Promise<void> {
    this.#running = await whileDown(this.fixture, this.#started, happens);
  }

  /** Appends a line that has to arrive. */
  write(name: string, line = `line ${this.#expected.length}`): Promise<void> {
    this.#expected.push(line);
    return this.writeForeign(name, line);
  }

  /** Appends a line that must not arrive. */
  async writeForeign(name: string, line = "a stranger's line"): Promise<void> {
    await this.#onPath(name, (path) => appendFileSync(path, `${line}\n`));
  }

  /** Compresses the file if its new name says so. */
  async move(from: string, to: string): Promise<void> {
    await this.#onPath(uncompressedPath(to), (path) => {
      renameSync(this.fixture.path(from), path);
      if (isCompressedName(to)) compress(path, "gz");
    });
  }

  /** Asserts that each expected line arrived once and in order, and nothing else. */
  async assertShipped({ lossRecords = 0 } = {}): Promise<void> {
    await this.fixture.run(this.#started, 3 * SEARCH_MS);
    assert.deepEqual(this.fixture.sink.lines(), this.#expected);
    assert.equal(losses(this.fixture).length, lossRecords, JSON.stringify(losses(this.fixture)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#running !== undefined) await this.fixture.stop(this.#running);
    await this.fixture[Symbol.asyncDispose]();
  }

  get #started(): Running {
    assert.ok(this.#running !== undefined, "the scenario has started");
    return this.#running;
  }

  async #onPath(name: string, change: (path: string) => void): Promise<void> {
    await kernelTick();
    mkdirSync(dirname(this.fixture.path(name)), { recursive: true });
    change(this.fixture.path(name));
    await kernelTick();
  }
}

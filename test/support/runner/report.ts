import path from "node:path";
import type { EventData } from "node:test";
import type { TestEvent } from "node:test/reporters";
import { inspect } from "node:util";
import type { Group } from "./plan.ts";

const TITLE_WIDTH = 19;
/** A file gets a dot at its end. A shard of the unit tests runs for too long to show only that one. */
const TESTS_PER_DOT = 100;

interface Counts {
  passed: number;
  failed: number;
}

interface FileResult extends Counts {
  readonly path: string;
  /** The titles of the test that is being reported and of its suites, outermost first. */
  readonly titles: string[];
  /** Stdout, stderr and diagnostics. They are shown only if the file fails. */
  output: string;
  /** Whether the file's process got to the end of its tests. */
  isComplete: boolean;
}

export interface ReportOptions {
  readonly cwd: string;
  readonly write: (text: string) => void;
  /** Prints the title and duration of each test, and all output, instead of dots. */
  readonly isVerbose: boolean;
}

/** Prints a line of progress for each group of files, and at the end the failures and the totals. */
export class Report {
  readonly #options: ReportOptions;
  readonly #startMs = performance.now();
  readonly #total: Counts = { passed: 0, failed: 0 };
  readonly #details: string[] = [];

  constructor(options: ReportOptions) {
    this.#options = options;
  }

  /** Reads the events of a run of these groups. node:test reports the files in their order, whichever ends first. */
  async follow(groups: readonly Group[], events: AsyncIterable<TestEvent>): Promise<void> {
    const { cwd, write, isVerbose } = this.#options;
    const stream = events[Symbol.asyncIterator]();
    const waiting = new Set(groups.flatMap(({ files }) => files.map((file) => path.resolve(cwd, file))));
    let next = await stream.next();
    for (const { title, files } of groups) {
      write(isVerbose ? `${title}\n` : title.padEnd(TITLE_WIDTH));
      const counts: Counts = { passed: 0, failed: 0 };
      for (const name of files) {
        const file: FileResult = {
          path: path.resolve(cwd, name),
          passed: 0,
          failed: 0,
          titles: [],
          output: "",
          isComplete: false,
        };
        waiting.delete(file.path);
        for (; !next.done && !waiting.has(reportedFile(next.value) ?? ""); next = await stream.next())
          this.#record(file, next.value);
        this.#close(file);
        counts.passed += file.passed;
        counts.failed += file.failed;
      }
      write(` ${countsText(counts)}\n`);
    }
  }

  /** Prints the failures and the totals, and returns whether there were tests and all have passed. */
  finish(): boolean {
    const seconds = Math.round((performance.now() - this.#startMs) / 1000);
    for (const text of this.#details) this.#options.write(`\n${text}\n`);
    this.#options.write(`\nTotal: ${countsText(this.#total)} in ${seconds} s\n`);
    return this.#total.failed === 0 && this.#total.passed > 0;
  }

  #record(file: FileResult, { type, data }: TestEvent): void {
    if (type === "test:start") file.titles.splice(data.nesting, file.titles.length, data.name);
    else if (type === "test:pass") this.#recordPass(file, data);
    else if (type === "test:fail") this.#recordFailure(file, data);
    else if (type === "test:stdout" || type === "test:stderr") file.output += data.message;
    // The diagnostics and the summary of the whole run have no entry file.
    else if (type === "test:diagnostic" && entryFile(data)) file.output += `${data.message}\n`;
    else if (type === "test:summary" && entryFile(data)) file.isComplete = true;
  }

  #recordPass(file: FileResult, test: EventData.TestPass): void {
    if (test.skip || test.todo) {
      this.#fail(file, fullTitle(file, test), "The test was skipped.");
      return;
    }
    // A file whose tests were all filtered out is reported as a test itself.
    if (test.details.type === "suite" || entryFile(test) === undefined) return;
    file.passed += 1;
    this.#total.passed += 1;
    if (this.#options.isVerbose)
      this.#options.write(`✔ ${fullTitle(file, test)} (${Math.round(test.details.duration_ms)} ms)\n`);
    else if (file.passed % TESTS_PER_DOT === 0) this.#options.write(".");
  }

  #recordFailure(file: FileResult, test: EventData.TestFail): void {
    const error: Error & { failureType?: string; exitCode?: number; signal?: string } = test.details.error;
    if (error.failureType === "subtestsFailed" && file.failed > 0) return;
    const status = error.signal ?? error.exitCode;
    const cause = status === undefined ? (error.cause ?? error) : `The process ended with ${status}.`;
    const place = `${this.#relative(test.file ?? file.path)}:${test.line ?? 1}`;
    this.#fail(
      file,
      fullTitle(file, test),
      `${place}\n${typeof cause === "string" ? cause : inspect(cause)}`,
    );
  }

  #close(file: FileResult): void {
    const { write, isVerbose } = this.#options;
    const name = this.#relative(file.path);
    // node:test lets a file pass that exits with 0 in the middle of a test.
    if (!file.isComplete && file.failed === 0)
      this.#fail(file, name, "The process ended before its tests did.");
    if (file.failed > 0 && file.output !== "")
      this.#details.push(`Output of ${name}:\n${indent(file.output)}`);
    if (isVerbose) write(file.output);
    else write(file.failed > 0 ? "F" : ".");
  }

  #fail(file: FileResult, title: string, detail: string): void {
    file.failed += 1;
    this.#total.failed += 1;
    this.#details.push(`✖ ${title}\n${indent(detail)}`);
  }

  #relative(file: string): string {
    return file.replace(`${this.#options.cwd}/`, "");
  }
}

/** The file whose turn it is in the report. Other types of events are sent as they happen. */
function reportedFile({ type, data }: TestEvent): string | undefined {
  switch (type) {
    case "test:start":
    case "test:stdout":
    case "test:stderr":
    case "test:diagnostic":
    case "test:summary":
      return entryFile(data) ?? data.file;
    default:
      return undefined;
  }
}

/** The file whose process has sent an event. Undefined for the events of the runner's own process. */
function entryFile(data: object): string | undefined {
  return (data as { entryFile?: string }).entryFile;
}

function fullTitle(
  { titles }: FileResult,
  test: { readonly name: string; readonly nesting: number },
): string {
  return [...titles.slice(0, test.nesting), test.name].join(" › ");
}

function countsText({ passed, failed }: Counts): string {
  return failed === 0 ? `${passed} passed` : `${passed} passed, ${failed} failed`;
}

function indent(text: string): string {
  return text.trimEnd().replace(/^(?=.)/gm, "  ");
}

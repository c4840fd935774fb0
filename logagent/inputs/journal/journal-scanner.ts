import type { Dirent } from "node:fs";
import { constants, open, readdir, readFile, realpath } from "node:fs/promises";
import { basename, join } from "node:path";
import { errorCode } from "../../../base/errors.ts";
import { JOURNAL_DIRECTORY_DEFAULT } from "../../../conf/collect/inputs/journal.ts";
import type { AllowList } from "../../files/open.ts";
import { HEADER_BYTES, type JournalFile, parseHeader } from "./file-header.ts";

/** journald's volatile storage, which is lost at reboot. */
const VOLATILE_DIRECTORY = "/run/log/journal";
export const MACHINE_ID_FILE = "/etc/machine-id";

/** A folder that contains journal files, or machine ID subfolders that do. */
export interface JournalRoot {
  readonly folder: string;
  /** Whether the subfolders of other machines are ignored. */
  readonly isOwnMachineOnly: boolean;
}

/** journalctl accepts machine IDs in either case, with or without dashes. */
const MACHINE_FOLDER = /^(?:[0-9a-f]{32}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$/i;
const JOURNAL_NAME = /\.journal~?$/;
/** A file rotated during a scan may be missed under both names, so the scan is repeated up to this many times. */
const SCAN_TRIES_MAX = 3;

export interface JournalScan {
  readonly files: readonly JournalFile[];
  /** The first error from opening a folder or file. journalctl would skip such a path silently. */
  readonly unreadable: unknown;
}

/** Lists the files that journalctl reads, and parses their headers. */
export class JournalScanner {
  readonly #directory: string | undefined;
  readonly #allow: AllowList;
  /** The files of the last scan, by path. Archived files are not reread. */
  #known = new Map<string, JournalFile>();

  /** Without a directory, this is the local journal. */
  constructor(directory: string | undefined, allow: AllowList) {
    this.#directory = directory;
    this.#allow = allow;
  }

  /** For error messages. */
  get name(): string {
    return journalRoots(this.#directory)
      .map(({ folder }) => folder)
      .join(" or ");
  }

  /** Throws if a file of the journal is outside `allow`. */
  async scan(): Promise<JournalScan> {
    const failures: unknown[] = [];
    let known = new Map<string, JournalFile>();
    // Scan /run first, or a flush in between could hide its entries. But list /var first, which is read first.
    for (const directory of (await this.#directories()).toReversed())
      known = new Map([...(await this.#filesIn(directory, failures)), ...known]);
    this.#known = known;
    const failure = failures.find((error) => errorCode(error) !== "ENOENT");
    return {
      files: [...known.values()],
      unreadable: failure,
    };
  }

  async #directories(): Promise<readonly string[]> {
    const directories: string[] = [];
    for (const { folder, isOwnMachineOnly } of journalRoots(this.#directory)) {
      if (isOwnMachineOnly) {
        const machine = machineIdIn(await readFile(MACHINE_ID_FILE, "latin1").catch(() => ""));
        if (machine !== undefined) directories.push(join(folder, machine));
      } else directories.push(folder);
    }
    return directories;
  }

  async #filesIn(directory: string, failures: unknown[]): Promise<ReadonlyMap<string, JournalFile>> {
    let paths = await pathsBelow(directory, failures);
    for (let tries = 1; ; tries++) {
      const files = new Map<string, JournalFile>();
      for (const path of paths) {
        const file = await this.#fileAt({ directory, path }, failures);
        if (file !== undefined) files.set(path, file);
      }
      const before = paths;
      if (paths.length > 0) paths = await pathsBelow(directory, failures);
      if (tries === SCAN_TRIES_MAX || paths.join() === before.join()) return files;
    }
  }

  async #fileAt(
    { directory, path }: { readonly directory: string; readonly path: string },
    failures: unknown[],
  ): Promise<JournalFile | undefined> {
    const known = this.#known.get(path);
    if (known?.isArchived) return known;
    try {
      // `allow` doesn't apply to the local journal, wherever journald stores it.
      const real = this.#directory === undefined ? undefined : await realpath(path);
      if (real !== undefined && !this.#allow.allows(real))
        throw new Error(`${real} is outside the allow list (${this.#allow.patterns.join(", ")})`);
      await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
      const { buffer, bytesRead } = await file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, 0);
      return parseHeader({ directory, name: basename(path) }, buffer.subarray(0, bytesRead));
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      failures.push(error);
      return undefined;
    }
  }
}

/** Lists the journal files in a folder and in its machine ID subfolders. */
async function pathsBelow(root: string, failures: unknown[]): Promise<readonly string[]> {
  const list = (folder: string) =>
    readdir(folder, { withFileTypes: true }).catch((error: unknown): Dirent[] => {
      failures.push(error);
      return [];
    });
  const top = await list(root);
  const inner = await Promise.all(
    top.filter(({ name }) => MACHINE_FOLDER.test(name)).map(({ name }) => list(join(root, name))),
  );
  return [...top, ...inner.flat()]
    .filter((found) => JOURNAL_NAME.test(found.name) && (found.isFile() || found.isSymbolicLink()))
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort();
}

/** Without a directory, this is the local journal. */
export function journalRoots(directory: string | undefined): readonly JournalRoot[] {
  if (directory !== undefined) return [{ folder: directory, isOwnMachineOnly: false }];
  return [
    { folder: JOURNAL_DIRECTORY_DEFAULT, isOwnMachineOnly: true },
    { folder: VOLATILE_DIRECTORY, isOwnMachineOnly: false },
  ];
}

/** Parses the contents of {@link MACHINE_ID_FILE}. Returns undefined if the machine has no ID yet. */
export function machineIdIn(text: string): string | undefined {
  return /^[0-9a-f]{32}$/.exec(text.trim())?.[0];
}

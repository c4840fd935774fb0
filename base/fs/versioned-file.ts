import { CodedError, errorCode, errorMessage } from "../errors.ts";
import type { Logger } from "../log/logger.ts";
import { readWholeFile, writeFileAtomically } from "./atomic-file.ts";
import type { Disk } from "./disk.ts";

/** A small JSON file with a format `version` field, replaced atomically. */
export interface VersionedFile<Content> {
  readonly path: string;
  /** Undefined if missing. Throws CodedError "EVERSION" for a newer format, and "EDAMAGED" for invalid content. */
  read(): Promise<Content | undefined>;
  /** Durable when it resolves. */
  write(content: Content): Promise<void>;
}

/** Does no I/O. `parse` validates the file's JSON value, and throws if it is not a `Content`. */
export function versionedFile<Content extends object>(options: {
  readonly disk: Disk;
  readonly path: string;
  /** The format version that is written and accepted. */
  readonly version: number;
  readonly parse: (value: unknown) => Content;
}): VersionedFile<Content> {
  const { disk, path, version, parse } = options;
  return {
    path,
    read: async () => {
      const text = await readText(disk, path);
      return text === undefined ? undefined : decode(text, { path, version, parse });
    },
    write: (content) => writeFileAtomically(disk, path, Buffer.from(JSON.stringify({ version, ...content }))),
  };
}

/** For a file that can be rebuilt. If it is damaged, it is renamed to `<path>.damaged` and counts as missing. Throws other errors. */
export async function readOrSetAside<Content>(
  file: VersionedFile<Content>,
  { disk, logger }: { readonly disk: Disk; readonly logger: Logger },
): Promise<Content | undefined> {
  try {
    return await file.read();
  } catch (error) {
    if (errorCode(error) !== "EDAMAGED") throw error;
    const { path } = file;
    logger.warn(
      { path, reason: errorMessage(error) },
      "state file is damaged; setting it aside and rebuilding it",
    );
    // If this fails, the next write replaces the file.
    await disk.rename(path, `${path}.damaged`).catch(() => undefined);
    return undefined;
  }
}

/** Whether `read()` failed without seeing the content. The file may be intact, so it has to be kept and read again. */
export function isUnreadable(error: unknown): boolean {
  return errorCode(error) !== "EDAMAGED" && errorCode(error) !== "EVERSION";
}

async function readText(disk: Disk, path: string): Promise<string | undefined> {
  try {
    return (await readWholeFile(disk, path)).toString("utf8");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

function decode<Content>(
  text: string,
  options: { readonly path: string; readonly version: number; readonly parse: (value: unknown) => Content },
): Content {
  const { path, version, parse } = options;
  let found: unknown;
  try {
    const value: unknown = JSON.parse(text);
    found = typeof value === "object" && value !== null && "version" in value ? value.version : undefined;
    if (found === version) return parse(value);
  } catch (error) {
    throw new CodedError("EDAMAGED", `Cannot use ${path}: ${errorMessage(error)}`, { cause: error });
  }
  const isNewer = typeof found === "number" && found > version;
  throw new CodedError(
    isNewer ? "EVERSION" : "EDAMAGED",
    `Cannot use ${path}: format version ${String(found)}, expected ${version}${isNewer ? " or less" : ""}`,
  );
}

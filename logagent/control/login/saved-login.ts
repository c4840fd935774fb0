import { z } from "zod";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { isUnreadable, type VersionedFile, versionedFile } from "../../../base/fs/versioned-file.ts";
import { type IssuedLogin, loginSchema } from "../../../conf/fleet/login.ts";
import { dataPath } from "../../state/data-files.ts";

const contentSchema = loginSchema.extend({ agentId: z.string() });

interface Location {
  readonly disk: Disk;
  readonly dataDir: string;
}

export function loginFile({ disk, dataDir }: Location): VersionedFile<z.output<typeof contentSchema>> {
  const path = dataPath(dataDir, "storeLogin");
  return versionedFile({ disk, path, version: 1, parse: (value) => contentSchema.parse(value) });
}

/** Undefined if the file is missing, unusable or another agent's. `onFailure` is told why it is unusable. */
export async function readSavedLogin(
  location: Location,
  agentId: string,
  onFailure?: (reason: string) => void,
): Promise<IssuedLogin | undefined> {
  const saved = await loginFile(location)
    .read()
    // A JSON syntax error quotes the file, which has a password.
    .catch(
      (error: unknown) =>
        void onFailure?.(isUnreadable(error) ? errorMessage(error) : "it is damaged, or has another format"),
    );
  return saved?.agentId === agentId ? { user: saved.user, password: saved.password } : undefined;
}

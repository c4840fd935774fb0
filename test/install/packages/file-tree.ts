import type { System } from "./system.ts";

/** Paths that the system and its package managers write to on their own. */
const SYSTEM_FILES =
  /^\/(?:home\/admin|tmp|var\/(?:tmp|log|cache|backups)|var\/lib\/(?:dpkg|apt|rpm|dbus|systemd\/(?:timers|catalog|random-seed)))(?:\/|$)|^\/etc\/(?:\.pwd\.lock|(?:passwd|group|g?shadow|sub[ug]id)-)$/;

/** The files that change when a user is created. */
export const USERS = ["/etc/group", "/etc/gshadow", "/etc/passwd", "/etc/shadow"];

/** Maps each path to its type, permissions and owners, plus size and mtime for non-directories. */
export type FileTree = ReadonlyMap<string, string>;

export async function fileTree(system: System): Promise<FileTree> {
  const listed = await system.sh(
    String.raw`find / -xdev \( -type d -printf '%p\t%M %U %G\n' \) -o -printf '%p\t%M %U %G %s %T@\n'`,
  );
  const rows = listed.split("\n").map((row) => row.split("\t") as [string, string]);
  return new Map(rows.filter(([file]) => !SYSTEM_FILES.test(file)));
}

/** The added, changed and removed paths. The contents of a new folder are listed only under /etc. */
export function differences({
  before,
  after,
}: {
  readonly before: FileTree;
  readonly after: FileTree;
}): string[] {
  const files = [...new Set([...before.keys(), ...after.keys()])];
  return files
    .filter((file) => before.get(file) !== after.get(file))
    .filter((file) => file.startsWith("/etc/") || before.has(file.replace(/\/[^/]*$/, "") || "/"))
    .sort();
}

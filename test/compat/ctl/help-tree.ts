import assert from "node:assert/strict";
import { etcdctl } from "../../support/etcd/etcd.ts";

export interface Flag {
  /** `--write-out` */
  readonly long: string;
  /** `-w` */
  readonly short: string | undefined;
  readonly takesValue: boolean;
  /** Empty if the default is false, empty or 0. */
  readonly byDefault: string;
}

export interface Verb {
  /** `["lease", "grant"]`; empty for etcdctl itself. */
  readonly path: readonly string[];
  readonly aliases: readonly string[];
  /** For etcdctl itself, the global flags. */
  readonly flags: readonly Flag[];
  /** The names of its subcommands. */
  readonly below: readonly string[];
}

/** Every verb reachable from the real etcdctl's help. */
export async function helpTree(path: readonly string[] = []): Promise<Verb[]> {
  const help = await textOf([...path, "--help"]);
  const flags = flagsIn(path.length === 0 ? await textOf(["options"]) : help);
  const lists = help.match(/^(?:Available Commands:|[A-Z][a-z -]+ commands)\n(?: {2}.*\n)+/gm) ?? [];
  const below = lists.join("").match(/(?<=^ {2})[a-z-]+(?= )/gm) ?? [];
  const aliases = /^Aliases:\n {2}(.*)/m.exec(help)?.[1]?.split(", ") ?? [];
  const verbs: Verb[] = [{ path, aliases, flags, below }];
  for (const name of below) verbs.push(...(await helpTree([...path, name])));
  return verbs;
}

async function textOf(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await etcdctl(args);
  assert.equal(code, 0, stderr);
  return stdout + stderr;
}

function flagsIn(help: string): Flag[] {
  const lines = help.matchAll(/^ {2}(?:(-\w), | {4})(--[a-z-]+)( \w+)? {2,}(.*)$/gm);
  return [...lines].map(([, short, long = "", type, text = ""]) => ({
    long,
    short,
    takesValue: type !== undefined,
    byDefault: /\(default ["[]?(.*?)["\]]?\)$/.exec(text)?.[1] ?? "",
  }));
}

import { UsageError } from "./command-line.ts";
import { parsePeerUrls } from "./peer-urls.ts";

/** The members in `--initial-cluster`: name → sorted peer URLs. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

/**
 * Parses "<name>=<peer URL>,…", where a repeated name has several URLs (etcd client/pkg/types NewURLsMap). Throws
 * UsageError with etcd's wording.
 */
export function parseInitialCluster(text: string): InitialCluster {
  const textsByName = new Map<string, string[]>();
  for (const part of text.split(",")) {
    if (part === "") continue;
    const at = part.indexOf("=");
    const name = at === -1 ? part : part.slice(0, at);
    textsByName.set(name, [...(textsByName.get(name) ?? []), at === -1 ? "" : part.slice(at + 1)]);
  }
  const cluster = new Map<string, readonly string[]>();
  for (const [name, texts] of textsByName) {
    const parsed = parsePeerUrls(texts);
    if ("problem" in parsed) throw new UsageError(`error setting up initial cluster: ${parsed.problem}`);
    cluster.set(name, parsed.urls);
  }
  return cluster;
}

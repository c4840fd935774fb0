import { CodedError } from "../../base/errors.ts";
import { type Lookup, sameUrls } from "./same-urls.ts";

/** Peer URLs by member name, from `--initial-cluster`. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

interface LocalMemberConfig {
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly initialCluster: InitialCluster;
}

/** This check and the next two throw CodedError EBOOTSTRAP with etcd's messages (server/config/config.go). */
export function checkLocalName({ name, initialCluster }: LocalMemberConfig): void {
  if (initialCluster.has(name)) return;
  throw refusal(`couldn't find local name "${name}" in the initial cluster configuration`);
}

/** Checks that this member's URLs in --initial-cluster match its advertised peer URLs. */
export async function checkAdvertised(
  { name, advertisePeerUrls, initialCluster }: LocalMemberConfig,
  options: { readonly lookup: Lookup; readonly signal: AbortSignal },
): Promise<void> {
  const listed = initialCluster.get(name) ?? [];
  const advertised = [...advertisePeerUrls].sort();
  const result = await sameUrls(advertised, [...listed].sort(), options);
  if (result.same) return;
  const named = (urls: readonly string[]) => urls.map((url) => `${name}=${url}`).join(",");
  const notAdvertised = listed.filter((url) => !advertised.includes(url));
  if (notAdvertised.length > 0) {
    throw refusal(
      `--initial-cluster has ${named(notAdvertised)} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join(",")} (${result.reason})`,
    );
  }
  const notListed = advertised.filter((url) => !listed.includes(url));
  throw refusal(
    `--initial-advertise-peer-urls has ${notListed.join(",")} but missing from --initial-cluster=${named(advertised)}`,
  );
}

export function checkDuplicateUrls(initialCluster: InitialCluster): void {
  const urls = [...initialCluster.values()].flat();
  if (new Set(urls).size === urls.length) return;
  const pairs = [...initialCluster].flatMap(([name, of]) => of.map((url) => `${name}=${url}`));
  throw refusal(`initial cluster ${pairs.sort().join(",")} has duplicate url`);
}

function refusal(message: string): CodedError {
  return new CodedError("EBOOTSTRAP", message);
}

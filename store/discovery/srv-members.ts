import { untilAborted } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { hostPortText } from "../../base/net/address.ts";
import { type SrvQuery, srvName } from "../../base/net/srv-records.ts";
import type { BootstrapDeps, NewClusterConfig } from "../membership/bootstrap.ts";
import { sameUrls } from "../membership/same-urls.ts";
import { discoveryError, unreachable } from "./errors.ts";

/** These DNS errors mean that the record doesn't exist. Any other may be transient. */
const FINAL_CODES: readonly unknown[] = ["ENOTFOUND", "ENODATA", "EBADNAME"];

export interface SrvMembersQuery extends SrvQuery {
  /** Set when public CAs are trusted. Hosts must then be inside the domain, to defeat forged records. */
  readonly staysInDomain: boolean;
}

type Own = Pick<NewClusterConfig, "name" | "advertisePeerUrls">;
type Deps = Pick<BootstrapDeps, "lookup" | "signal">;

/**
 * Returns the peer URLs from a domain's SRV records, and this member's among them. Hosts that don't resolve yet are
 * kept, because members with different lists would form different clusters. Throws CodedError EDISCOVERY or
 * EUNREACHABLE.
 */
export async function membersBySrv(
  query: SrvMembersQuery,
  member: Own,
  deps: Deps,
): Promise<{ readonly urls: readonly string[]; readonly own: string }> {
  const responses = await untilAborted(
    Promise.all([resolveScheme(query, "https"), resolveScheme(query, "http")]),
    deps,
  );
  const found = [...new Set(responses.flatMap(({ urls }) => urls))].sort();
  const [own, second] = await ownAmong(found, member, deps);
  if (own === undefined) {
    const summaries = responses.map(
      ({ name, urls, failure }) => `${name} returned ${urls.join(",") || failure || "no records"}`,
    );
    const message =
      `cannot find local etcd member "${member.name}" in SRV records: ` +
      `--initial-advertise-peer-urls is ${member.advertisePeerUrls.join(",")}, ${summaries.join(", and ")}`;
    throw responses.every(({ isFinal }) => isFinal) ? discoveryError(message) : unreachable(message);
  }
  if (second !== undefined)
    throw discoveryError(
      `Cannot use the SRV records: ${own} and ${second} both refer to this member, expected one record per member`,
    );
  // A port serves one scheme, so a host listed under both SRV names is one member.
  const [ownScheme] = own.split("://");
  const urls = found.filter((url) => {
    const twin = url.replace(/^https?/, ownScheme ?? "");
    return twin === url || !found.includes(twin);
  });
  if (query.staysInDomain) for (const url of urls) checkDomain(url, query.domain);
  return { urls, own };
}

async function resolveScheme(query: SrvQuery, scheme: "http" | "https") {
  const name = srvName("etcd-server", { ...query, scheme });
  try {
    // Member IDs are derived from the URLs, and DNS servers may change a name's case.
    const urls = (await query.resolve(name)).map(
      (server) => `${scheme}://${hostPortText(server).toLowerCase()}`,
    );
    return { name, urls, failure: undefined, isFinal: true };
  } catch (error) {
    const failure = `error ${errorCode(error) ?? errorMessage(error)}`;
    return { name, urls: [], failure, isFinal: FINAL_CODES.includes(errorCode(error)) };
  }
}

/** Resolves host names only if no URL matches this member's literally. */
async function ownAmong(
  urls: readonly string[],
  { advertisePeerUrls }: Own,
  deps: Deps,
): Promise<readonly string[]> {
  const written = urls.filter((url) => advertisePeerUrls.includes(url));
  if (written.length > 0) return written;
  const resolved = new Set<string>();
  for (const url of urls) {
    for (const own of advertisePeerUrls) if ((await sameUrls([url], [own], deps)).same) resolved.add(url);
  }
  return [...resolved];
}

function checkDomain(url: string, domain: string): void {
  const host = url.slice("https://".length, url.lastIndexOf(":"));
  if (!url.startsWith("https:") || `.${host}`.endsWith(`.${domain.toLowerCase().replace(/\.$/, "")}`)) return;
  throw discoveryError(
    `Cannot use ${url} from the SRV records: the host is not in ${domain}. Hosts in other domains require --peer-trusted-ca-file`,
  );
}

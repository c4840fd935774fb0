import { untilAborted } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { hostPortText } from "../../base/net/address.ts";
import { type SrvQuery, srvName } from "../../base/net/srv-records.ts";
import type { BootstrapPorts, NewClusterConfig } from "../membership/bootstrap-plan.ts";
import { sameUrls } from "../membership/same-urls.ts";
import { refusal, unreachable } from "./errors.ts";

/** With these codes DNS says that there is no such record. After any other, asking again may help. */
const FINAL_CODES: readonly unknown[] = ["ENOTFOUND", "ENODATA", "EBADNAME"];

export interface SrvMembersQuery extends SrvQuery {
  /** Certificates of any public authority are accepted. Then a forged record must not name a host outside the domain. */
  readonly staysInDomain: boolean;
}

type Own = Pick<NewClusterConfig, "name" | "advertisePeerUrls">;
type Ports = Pick<BootstrapPorts, "lookup" | "signal">;

/**
 * The peer URLs that a domain's SRV records name, and which of them is this member's. A host that has no address yet stays in
 * the list, because members with different lists would begin different clusters. Throws CodedError EDISCOVERY or EUNREACHABLE.
 */
export async function membersBySrv(
  query: SrvMembersQuery,
  member: Own,
  ports: Ports,
): Promise<{ readonly urls: readonly string[]; readonly own: string }> {
  const answers = await untilAborted(Promise.all([ask(query, "https"), ask(query, "http")]), ports);
  const found = [...new Set(answers.flatMap(({ urls }) => urls))].sort();
  const [own, second] = await ownAmong(found, member, ports);
  if (own === undefined) {
    const said = answers.map(
      ({ name, urls, failure }) => `${name} gives ${urls.join(",") || failure || "nothing"}`,
    );
    const message =
      `cannot find local etcd member "${member.name}" in SRV records: ` +
      `--initial-advertise-peer-urls is ${member.advertisePeerUrls.join(",")}, ${said.join(", and ")}`;
    throw answers.every(({ isFinal }) => isFinal) ? refusal(message) : unreachable(message);
  }
  if (second !== undefined)
    throw refusal(
      `Cannot use the SRV records: ${own} and ${second} are both this member, expected one record for each`,
    );
  // A port serves one scheme. A domain that lists it under both names does not have twice the members.
  const [ownScheme] = own.split("://");
  const urls = found.filter((url) => {
    const twin = url.replace(/^https?/, ownScheme ?? "");
    return twin === url || !found.includes(twin);
  });
  if (query.staysInDomain) for (const url of urls) checkDomain(url, query.domain);
  return { urls, own };
}

async function ask(query: SrvQuery, scheme: "http" | "https") {
  const name = srvName("etcd-server", { ...query, scheme });
  try {
    // The ids are made of the URLs, and name servers may change the case of a name.
    const urls = (await query.resolve(name)).map(
      (server) => `${scheme}://${hostPortText(server).toLowerCase()}`,
    );
    return { name, urls, failure: undefined, isFinal: true };
  } catch (error) {
    const failure = `the error ${errorCode(error) ?? errorMessage(error)}`;
    return { name, urls: [], failure, isFinal: FINAL_CODES.includes(errorCode(error)) };
  }
}

/** Hosts are looked up only if no URL is written as this member's. */
async function ownAmong(
  urls: readonly string[],
  { advertisePeerUrls }: Own,
  ports: Ports,
): Promise<readonly string[]> {
  const written = urls.filter((url) => advertisePeerUrls.includes(url));
  if (written.length > 0) return written;
  const resolved = new Set<string>();
  for (const url of urls) {
    for (const own of advertisePeerUrls) if ((await sameUrls([url], [own], ports)).same) resolved.add(url);
  }
  return [...resolved];
}

function checkDomain(url: string, domain: string): void {
  const host = url.slice("https://".length, url.lastIndexOf(":"));
  if (!url.startsWith("https:") || `.${host}`.endsWith(`.${domain.toLowerCase().replace(/\.$/, "")}`)) return;
  throw refusal(
    `Cannot use ${url} of the SRV records: expected a host in ${domain}. Hosts elsewhere need --peer-trusted-ca-file`,
  );
}

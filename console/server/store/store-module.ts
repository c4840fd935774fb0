import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { Alarm, MemberInfo } from "../../../store/client/types.ts";
import type { StoreMessage } from "../../protocol/store.ts";
import { isStoreUnavailable } from "../http/api-error.ts";
import type { ConsoleModule, RequestContext } from "../http/module.ts";
import { CertificateCache } from "./certificate-cache.ts";
import { evaluateStore, type MemberFacts } from "./store-health.ts";

const POLL_INTERVAL_MS = 2_000;
/** The longest that a hung member can delay the view. */
const RESPONSE_MS_MAX = 3_000;

/** The Store view. */
export function storeModule(): ConsoleModule {
  return { feeds: { store: storeFeed } };
}

/** Keeps running with the last known members while the store is unavailable, which is when the view matters most. */
async function* storeFeed(context: RequestContext): AsyncGenerator<StoreMessage> {
  const { client, clock, endpoints, signal } = context;
  const certificateCache = new CertificateCache(clock);
  let known: readonly MemberInfo[] = [];
  let alarms: readonly Alarm[] = [];
  for (; !signal.aborted; await sleepUnlessAborted(clock, POLL_INTERVAL_MS, { signal })) {
    if (known.length === 0) known = await firstMembers(context);
    const deadline = { signal: withTimeout(signal) };
    const urls = new Set([...endpoints, ...known.flatMap((one) => [...one.clientUrls, ...one.peerUrls])]);
    const secure = [...urls].filter(hasTls);
    const [members, listed, raised, certificates] = await Promise.all([
      pollMembers({ ...context, ...deadline }, known),
      client.memberList({ linearizable: false, ...deadline }).catch(() => undefined),
      client.alarms(deadline).catch(() => undefined),
      certificateCache.at(secure, deadline.signal),
    ]);
    [known, alarms] = [listed?.members ?? known, raised?.alarms ?? alarms];
    yield evaluateStore({
      members,
      endpoints,
      alarms,
      certificates,
      hasTls: secure.length > 0,
      nowMs: clock.wallMs(),
    });
  }
}

/** Empty if the store is unavailable. Throws other errors, such as a denied permission. */
async function firstMembers(context: RequestContext): Promise<readonly MemberInfo[]> {
  const signal = withTimeout(context.signal);
  try {
    return (await context.client.memberList({ linearizable: false, signal })).members;
  } catch (error) {
    if (signal.aborted || isStoreUnavailable(error)) return [];
    throw error;
  }
}

function withTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(RESPONSE_MS_MAX)]);
}

/** Also polls the console's own endpoints, since advertised URLs may be unreachable. Responses carry the member ID. */
async function pollMembers(
  { client, endpoints, signal }: RequestContext,
  members: readonly MemberInfo[],
): Promise<MemberFacts[]> {
  // If the configured endpoints use TLS, never send the credentials to a plaintext URL.
  const isFit = (url: string) => hasTls(url) || !endpoints.some(hasTls);
  const urls = new Set([...endpoints, ...members.flatMap(({ clientUrls }) => clientUrls.find(isFit) ?? [])]);
  const results = await Promise.allSettled([...urls].map((url) => client.status(url, { signal })));
  const statuses = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  const isHidden = results.some((result) => result.status === "rejected" && isDenied(result.reason));
  return members.map((member) => ({
    ...member,
    status: statuses.find(({ header }) => header.memberId === member.id) ?? (isHidden ? "hidden" : "silent"),
  }));
}

function hasTls(url: string): boolean {
  return url.startsWith("https://");
}

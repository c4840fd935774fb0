import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { Alarm, MemberInfo } from "../../../store/client/types.ts";
import type { StoreMessage } from "../../protocol/store.ts";
import { isStoreAway } from "../http/api-error.ts";
import type { ConsoleModule, RequestContext } from "../http/module.ts";
import { ShownCertificates } from "./certificate-cache.ts";
import { judgeStore, type MemberFacts } from "./store-health.ts";

const ASK_EVERY_MS = 2_000;
/** The longest that a hung member can delay the view. */
const ANSWER_MS_MAX = 3_000;

/** The Store view. */
export function storeModule(): ConsoleModule {
  return { feeds: { store: storeFeed } };
}

/** Keeps running with the last known members while the store is unavailable, which is when the view matters most. */
async function* storeFeed(context: RequestContext): AsyncGenerator<StoreMessage> {
  const { client, clock, endpoints, signal } = context;
  const shown = new ShownCertificates(clock);
  let known: readonly MemberInfo[] = [];
  let alarms: readonly Alarm[] = [];
  for (; !signal.aborted; await sleepUnlessAborted(clock, ASK_EVERY_MS, { signal })) {
    if (known.length === 0) known = await firstMembers(context);
    const soon = { signal: inTime(signal) };
    const urls = new Set([...endpoints, ...known.flatMap((one) => [...one.clientUrls, ...one.peerUrls])]);
    const secure = [...urls].filter(hasTls);
    const [members, listed, raised, certificates] = await Promise.all([
      askMembers({ ...context, ...soon }, known),
      client.memberList({ linearizable: false, ...soon }).catch(() => undefined),
      client.alarms(soon).catch(() => undefined),
      shown.at(secure, soon.signal),
    ]);
    [known, alarms] = [listed?.members ?? known, raised?.alarms ?? alarms];
    yield judgeStore({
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
  const signal = inTime(context.signal);
  try {
    return (await context.client.memberList({ linearizable: false, signal })).members;
  } catch (error) {
    if (signal.aborted || isStoreAway(error)) return [];
    throw error;
  }
}

function inTime(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS_MAX)]);
}

/** Also polls the console's own endpoints, since advertised URLs may be unreachable. Responses carry the member ID. */
async function askMembers(
  { client, endpoints, signal }: RequestContext,
  members: readonly MemberInfo[],
): Promise<MemberFacts[]> {
  // If the configured endpoints use TLS, never send the credentials to a plaintext URL.
  const isFit = (url: string) => hasTls(url) || !endpoints.some(hasTls);
  const urls = new Set([...endpoints, ...members.flatMap(({ clientUrls }) => clientUrls.find(isFit) ?? [])]);
  const answers = await Promise.allSettled([...urls].map((url) => client.status(url, { signal })));
  const statuses = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  const isHidden = answers.some((answer) => answer.status === "rejected" && isDenied(answer.reason));
  return members.map((member) => ({
    ...member,
    status: statuses.find(({ header }) => header.memberId === member.id) ?? (isHidden ? "hidden" : "silent"),
  }));
}

function hasTls(url: string): boolean {
  return url.startsWith("https://");
}

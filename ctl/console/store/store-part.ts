import { sleepUnlessAborted } from "../../../base/clock.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { Alarm, MemberInfo } from "../../../store/client/results.ts";
import type { Part, Visit } from "../http/part.ts";
import type { StoreMessage } from "../protocol/store.ts";
import { type CertificateFacts, judgeStore, type MemberFacts } from "./judge-store.ts";
import { shownCertificates } from "./shown-certificates.ts";

const ASK_EVERY_MS = 2_000;
/** One member that hangs holds the view up for so long. */
const ANSWER_MS_MAX = 3_000;
/** A member may log each handshake that brings no certificate. */
const CERTIFICATES_EVERY_MS = 300_000;

/** The view Store. */
export function storePart(): Part {
  return { topics: { store: storeTopic } };
}

/** It goes on with the members that it knew while the store is away: then it is needed most. */
async function* storeTopic(visit: Visit): AsyncGenerator<StoreMessage> {
  const { client, clock, signal } = visit;
  let { members: known } = await client.memberList({ linearizable: false, signal });
  let alarms: readonly Alarm[] = [];
  let certificates: readonly CertificateFacts[] = [];
  for (let peekAtMs = 0; !signal.aborted; await sleepUnlessAborted(clock, ASK_EVERY_MS, { signal })) {
    const soon = { signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS_MAX)]) };
    const urls = new Set([
      ...visit.endpoints,
      ...known.flatMap((one) => [...one.clientUrls, ...one.peerUrls]),
    ]);
    const secure = [...urls].filter(hasTls);
    const isPeekDue = clock.monotonicMs() >= peekAtMs;
    if (isPeekDue) peekAtMs = clock.monotonicMs() + CERTIFICATES_EVERY_MS;
    const [members, listed, raised, shown] = await Promise.all([
      askMembers({ ...visit, ...soon }, known),
      client.memberList({ linearizable: false, ...soon }).catch(() => undefined),
      client.alarms(soon).catch(() => undefined),
      isPeekDue ? shownCertificates(secure, soon.signal) : undefined,
    ]);
    [known, alarms, certificates] = [
      listed?.members ?? known,
      raised?.alarms ?? alarms,
      shown ?? certificates,
    ];
    yield judgeStore({ members, alarms, certificates, hasTls: secure.length > 0, nowMs: clock.wallMs() });
  }
}

/** What a member advertises may not be reachable from here, so the console's own endpoints are asked too. Each answer says whose it is. */
async function askMembers(
  { client, endpoints, signal }: Visit,
  members: readonly MemberInfo[],
): Promise<MemberFacts[]> {
  // A login that travels under TLS never goes to a plain address.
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

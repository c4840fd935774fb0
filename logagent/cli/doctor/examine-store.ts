/** The checks that query the store: endpoints, login, list, identity and clock. */

import { hostname } from "node:os";
import type { Entry } from "../../../conf/collect/entry.ts";
import { CONFIG_NAME } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import type { FollowedHost } from "../../control/config/host-follower.ts";
import { hostOf } from "../../control/identity/member-deps.ts";
import { skipped } from "./checks/finding.ts";
import { checkIdentity, checkList, checkNoIdentity } from "./checks/list.ts";
import { checkEndpoints, checkPermissions, checkRefusedLogin } from "./checks/store.ts";
import { checkClock } from "./checks/time.ts";
import { LOOKUP_STEPS, type Visit, within } from "./examination.ts";
import { askClaimants, askList, findIdentity, keptEntries } from "./facts/list.ts";
import { lookUpAhead } from "./facts/lookups.ts";
import { askClock, askEndpoint, askRights, clientOf, rightsNeeded, storeTrouble } from "./facts/store.ts";

export interface StoreOutcome {
  /** The entries that the agent runs, if known. */
  readonly entries: readonly Entry[] | undefined;
  /** Absent if the agent has no identity. */
  readonly identity?: string;
  /** The endpoints that responded. */
  readonly reached: readonly string[];
}

/** A client, or the reason why there is none. */
type Access = StoreClient | string;

export async function examineStore(visit: Visit): Promise<StoreOutcome> {
  const { config, subject, timeoutMs, tell } = visit;
  const { store } = config;
  const remote = store.endpoints
    .map((one) => parseEndpoint(one))
    .filter(({ socket }) => socket === undefined);
  await lookUpAhead(
    remote.map(({ address }) => address),
    within(LOOKUP_STEPS * timeoutMs),
  );
  const options = { ...within(timeoutMs), timeoutMs };
  const isUsable = !visit.unusable.has("store");
  const endpoints = await Promise.all(
    (isUsable ? store.endpoints : []).map((one) => askEndpoint(one, store, options)),
  );
  tell(
    "store",
    isUsable
      ? checkEndpoints(endpoints, { store, subject })
      : [skipped("a file under store.tls cannot be used")],
  );
  const reached = endpoints
    .filter(({ state }) => state.kind !== "unreachable")
    .map(({ endpoint }) => endpoint);
  const clock = examineClock(reached[0], visit);

  const serving = endpoints.filter(({ state }) => state.kind === "serving").map(({ endpoint }) => endpoint);
  const [refusal] = endpoints.flatMap(({ state }) => (state.kind === "login-refused" ? state.trouble : []));
  using client = serving.length === 0 ? undefined : clientOf({ ...store, endpoints: serving }, visit);
  const access =
    client ?? (refusal === undefined ? "no member of the store serves" : "the store refuses the login");
  const { ip, doubts } = await findIdentity({ ...within(timeoutMs), config, client });
  const isRefused = client === undefined && refusal !== undefined;
  if (isRefused) tell("login", [checkRefusedLogin(refusal, ip, { store, subject })]);
  if (ip === undefined) {
    tell("identity", [checkNoIdentity(doubts, subject)]);
    for (const check of isRefused ? (["list"] as const) : (["login", "list"] as const))
      tell(check, [skipped("the agent has no identity")]);
    await clock;
    return { entries: undefined, reached };
  }
  const host = hostOf(ip, visit);
  const [entries] = await Promise.all([
    examineList(host, access, visit),
    examineIdentity({ ip, doubts }, access, visit),
    isRefused || examineRights(host, access, visit),
    clock,
  ]);
  return { entries, identity: ip, reached };
}

async function examineClock(
  endpoint: string | undefined,
  { config, subject, isSynchronized, timeoutMs, tell }: Visit,
): Promise<void> {
  const skew =
    endpoint === undefined ? "no member answers" : await askClock(endpoint, config.store, within(timeoutMs));
  tell("clock", checkClock({ isSynchronized, skew }, subject));
}

async function examineRights(host: FollowedHost, access: Access, visit: Visit): Promise<void> {
  const {
    config: { store },
    subject,
    subjects,
    timeoutMs,
    tell,
  } = visit;
  if (typeof access === "string") return tell("login", [skipped(access)]);
  const { ip, keys } = host;
  const statusKey = store.statusKey.replace("%s", ip);
  const isUsual =
    keys.list === `${keys.prefix}/${ip}/${CONFIG_NAME}` && statusKey === `${keys.prefix}/${ip}/status`;
  const user = store.username || /^CN=(.*)$/m.exec(subjects.store ?? "")?.[1];
  const answers = await askRights(access, rightsNeeded(host, statusKey), within(timeoutMs));
  tell("login", [
    checkPermissions({ ...answers, ip, user, prefix: isUsual ? keys.prefix : undefined }, { store, subject }),
  ]);
}

async function examineList(
  host: FollowedHost,
  access: Access,
  { config, subject, timeoutMs, tell }: Visit,
): Promise<readonly Entry[] | undefined> {
  const { state, entries } =
    typeof access === "string"
      ? { state: { kind: "unread", why: access } as const, entries: undefined }
      : await askList(host, { ...within(timeoutMs), config, client: access });
  const kept = entries === undefined ? await keptEntries(host, config) : undefined;
  tell("list", checkList({ state, keptEntries: kept?.length }, { store: config.store, subject }));
  return entries ?? kept;
}

async function examineIdentity(
  identity: { readonly ip: string; readonly doubts: readonly string[] },
  access: Access,
  { config, subject, timeoutMs, tell }: Visit,
): Promise<void> {
  const { store } = config;
  const claimants =
    typeof access === "string"
      ? access
      : await askClaimants(store.statusKey.replace("%s", identity.ip), {
          ...within(timeoutMs),
          config,
          client: access,
        }).catch((error: unknown) => `the status cannot be read: ${storeTrouble(error).message}`);
  tell("identity", checkIdentity({ ...identity, hostname: hostname(), claimants }, { store, subject }));
}

import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { groupsFolder } from "../../../conf/fleet/keys.ts";
import { withOpenLosses } from "../../../ctl/fleet/agents/open-losses.ts";
import { readIdentity, unlessDenied } from "../../../ctl/fleet/agents/read-fleet.ts";
import { type AgentReport, identityReports, joinedReports } from "../../../ctl/fleet/agents/report.ts";
import { explain } from "../../../ctl/fleet/explain/explanation.ts";
import type { FleetKeys, KnownKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { fleetHost, fleetHosts } from "../../../ctl/fleet/hosts.ts";
import { hostHint, namesOf } from "../../../ctl/fleet/known-names.ts";
import { type LiveKeys, mayTouch } from "../../../ctl/fleet/live-keys.ts";
import { readRunningLists } from "../../../ctl/fleet/running-lists.ts";
import type { HostDelivery } from "../../protocol/delivery.ts";
import type { HostMessage } from "../../protocol/host.ts";
import type { FleetCaches } from "../fleet/fleet-cache.ts";
import { hostDelivery, ledgersIn } from "../fleet/ledgers.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { pollTasks, type TaskPoll } from "./agent-query.ts";
import { hostView } from "./host-view.ts";

/** The minimum and maximum interval between updates. */
const PAUSE_MS = { least: 200, most: 5_000 } as const;

/** The `host/ID` feed. It polls the agent while it runs; a hidden page closes its stream, which stops the polling. */
export async function* hostFeed(
  caches: FleetCaches,
  context: RequestContext,
  params: ViewParams,
): AsyncGenerator<HostMessage> {
  const { clock, prefix, signal } = context;
  const id = hostIdOf(params);
  const live = await fleetIfAny(context);
  const pause = new Wakeable(clock);
  const folders = [`${prefix}/${id}/`, groupsFolder(prefix)];
  using _listener = live?.listen((keys) => {
    if (mayTouch(keys, (key) => folders.some((folder) => key.startsWith(folder)))) pause.wake();
  });
  const done = new AbortController();
  let poll: TaskPoll = { kind: "asking" };
  let polling: Promise<void> | undefined;
  let wasAlive = false;
  const isDownInFleet = () =>
    live !== undefined && caches.of(context).snapshot(live, context).rows.get(id)?.isGone === true;
  try {
    for (let sent = ""; !signal.aborted; await pause.pause(PAUSE_MS.most, signal)) {
      const read = await readHost(context, { id, live, poll });
      if (read.kind === "host") wasAlive = read.health !== "down";
      const message: HostMessage =
        read.kind === "unknown" && (wasAlive || isDownInFleet()) ? { kind: "gone" } : read;
      if (message.kind === "host" && message.agent !== undefined)
        polling ??= pollTasks(
          { ...context, signal: AbortSignal.any([signal, done.signal]) },
          id,
          (update) => {
            poll = update;
            pause.wake();
          },
        );
      const text = JSON.stringify(message);
      if (text !== sent) yield message;
      sent = text;
      await sleepUnlessAborted(clock, PAUSE_MS.least, { signal });
    }
  } finally {
    done.abort(new Error("the host feed was closed"));
    await polling;
  }
}

/** Undefined if the user may not read the fleet or FLEETS_MAX is reached. The caller then polls the host's keys. */
async function fleetIfAny(context: RequestContext): Promise<LiveKeys | undefined> {
  try {
    return await unlessDenied(context.fleet());
  } catch (error) {
    if (error instanceof ApiError && error.code === "busy") return undefined;
    throw error;
  }
}

/** Throws ApiError if the path could address anything but one host's keys. */
export function hostIdOf({ path: [id = "", ...rest] }: ViewParams): string {
  if (id === "" || id.includes("/") || rest.length > 0)
    throw new ApiError("invalid", "The URL does not contain a valid agent ID.");
  return id;
}

async function readHost(
  context: RequestContext,
  { id, live, poll }: { readonly id: string; readonly live: LiveKeys | undefined; readonly poll: TaskPoll },
): Promise<HostMessage> {
  const nowMs = context.clock.wallMs();
  const { fleet, reports } = live
    ? identityIn(live.current, { id, nowMs })
    : await readIdentity({ ...context, nowMs }, id);
  // If agents share the identity, the first is the one that holds the status key.
  const [report] = reports;
  const delivery = deliveryOf(fleet, { id, nowMs });
  if (report === undefined && delivery !== undefined) return { kind: "gone", delivery };
  if (report === undefined)
    return { kind: "unknown", hint: (live && hostHint(id, namesOf(live.current))) ?? "" };
  const status = report.status && withOpenLosses(report.status, fleet, id);
  const running = status && (await readRunningLists(context, { host: { ip: id, status }, fleet }));
  return {
    ...hostView({ ...report, status }, explain(report, { fleet, running }), poll),
    ...(delivery && { delivery }),
  };
}

function deliveryOf(
  fleet: KnownKeys,
  { id, nowMs }: { readonly id: string; readonly nowMs: number },
): HostDelivery | undefined {
  const folders = [`${fleet.prefix}/${id}/`, groupsFolder(fleet.prefix)];
  const keys = new Map([...fleet.keys].filter(([key]) => folders.some((folder) => key.startsWith(folder))));
  const ledger = ledgersIn({ ...fleet, keys }, nowMs).find(({ host }) => host.agent === id);
  return ledger && hostDelivery(ledger, nowMs);
}

/** Like `readIdentity()`, but from cached keys. */
function identityIn(
  fleet: FleetKeys,
  { id, nowMs }: { readonly id: string; readonly nowMs: number },
): { readonly fleet: KnownKeys; readonly reports: readonly AgentReport[] } {
  // The machine with this address may use another identity.
  const others = fleetHost(fleet, id).status
    ? []
    : fleetHosts(fleet).filter(({ status }) => status?.address === id);
  const ids = new Set([id, ...others.map(({ ip }) => ip)]);
  return {
    fleet,
    reports: joinedReports(identityReports(fleet, { nowMs, ids })).filter((one) => one.id === id),
  };
}

import { isDeepStrictEqual } from "node:util";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { keyOfSetting } from "../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { HostChanges } from "../../../ctl/fleet/live-keys.ts";
import { digestOrNull, textOf } from "../../../ctl/fleet/rollout/storage/edits.ts";
import type { ChangeMessage, Target, Version } from "../../protocol/change.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { draftText } from "./draft.ts";
import { portsOf } from "./drive-rollout.ts";
import { entryFields } from "./entry-fields.ts";
import { groupsOf, type Member, Members, memberOf, uptakeOf } from "./host-groups.ts";
import { Ledger } from "./rollout-watcher.ts";
import { settingOf, someHosts, targetSchema } from "./target.ts";
import type { Breather } from "./work-throttle.ts";

/** The minimum interval between two updates. */
const LOOK_MS_MIN = 250;
const LOOK_MS_PER_HOST = 0.1;
/** A change and its history record arrive on separate watches. In between, it would look like a manual put. */
const SETTLE_MS = 50;
const IDLE_MS = 60_000;

export async function* changeFeed(
  context: RequestContext,
  { path }: ViewParams,
  breather: Breather,
): AsyncIterable<ChangeMessage> {
  const target = targetIn(path);
  const live = await context.fleet();
  using stack = new DisposableStack();
  const over = stack.adopt(new AbortController(), (controller) => controller.abort());
  const { clock } = context;
  const signal = AbortSignal.any([context.signal, over.signal]);
  const news = new Wakeable(clock);
  const ledger = new Ledger({ ...portsOf(context), signal }, { target, onChange: () => news.wake() });
  const changes = stack.use(new HostChanges(live, clock));
  stack.use(live.listen((keys) => ledger.noteKeys(keys)));
  stack.use(live.listen(() => news.wake()));
  const hosts = new Members();
  const fields = target !== undefined && target.kind !== "groups" ? entryFields() : [];
  for (
    let told: ChangeMessage = {};
    !signal.aborted;
    await sleepUnlessAborted(clock, SETTLE_MS, { signal })
  ) {
    const ofLedger = await ledger.read();
    let members: readonly Member[] = [];
    const look = (): ChangeMessage => {
      const fleet = live.current;
      members = hosts.update(fleet, changes.take());
      const own = target === undefined ? overview(members) : editor(target, { fleet, members });
      return { ...ofLedger(fleet), groups: groupsOf(fleet, members), fields, ...own };
    };
    const now = await breather.run({ clock, signal }, look);
    const fresh = Object.entries(now).filter(
      ([name, part]) => !isDeepStrictEqual(part, told[name as keyof ChangeMessage]),
    );
    told = now;
    if (fresh.length > 0) yield Object.fromEntries(fresh);
    await sleepUnlessAborted(clock, Math.max(LOOK_MS_MIN, members.length * LOOK_MS_PER_HOST), { signal });
    await news.pause(IDLE_MS, signal);
  }
}

function targetIn([kind, name]: readonly string[]): Target | undefined {
  if (kind === undefined || kind === "") return undefined;
  const { data, error } = targetSchema.safeParse({ kind, name });
  if (data !== undefined) return data;
  const issue = error.issues.find(({ code }) => code === "invalid_format");
  throw new ApiError(
    "missing",
    issue ? `That is no name here: expected ${issue.message}.` : "There is no such list.",
  );
}

function overview(members: readonly Member[]): ChangeMessage {
  return { ownLists: someHosts(members.flatMap(({ ip, hasOwnList }) => (hasOwnList ? ip : []))) };
}

function editor(
  target: Target,
  { fleet, members }: { readonly fleet: FleetKeys; readonly members: readonly Member[] },
): ChangeMessage {
  const stored = versionOf(target, fleet);
  if (target.kind === "group")
    return { stored, uptake: uptakeOf(members.filter(({ groups }) => groups.includes(target.name))) };
  const member = memberOf(target.name, fleet);
  return { stored, uptake: uptakeOf([member]), hostGroups: member.groups };
}

/** A cache, because an editor's feed is recomputed on every status write. */
const versions = new WeakMap<object, Version>();

function versionOf(target: Target, { prefix, keys }: FleetKeys): Version {
  const kv = keys.get(keyOfSetting(prefix, settingOf(target)));
  if (kv === undefined) return { text: "", digest: null };
  const version = versions.get(kv) ?? { text: draftText(target, textOf(kv)), digest: digestOrNull(kv.value) };
  versions.set(kv, version);
  return version;
}

/** The editor's reference of entry fields, generated from the schemas. */

import { isDeepStrictEqual } from "node:util";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { entrySchema, offField, schemaOf } from "../../../conf/collect/entry.ts";
import { MESSAGE_SOURCES } from "../../../conf/collect/inputs/kinds.ts";
import { keyOfSetting } from "../../../conf/fleet/keys.ts";
import { fieldTree, type TreeField } from "../../../conf/schema/schema-fields.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { HostChanges } from "../../../ctl/fleet/live-keys.ts";
import { flowYaml } from "../../../ctl/fleet/plan/flow-yaml.ts";
import { digestOrNull, textOf } from "../../../ctl/fleet/rollout/storage/edits.ts";
import type { ChangeMessage, Field, StoredValue, Target } from "../../protocol/change.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { draftText } from "./draft.ts";
import { engineContext } from "./drive-rollout.ts";
import { groupsOf, type HostMembership, MembershipCache, membershipOf, uptakeOf } from "./host-groups.ts";
import { RolloutWatcher } from "./rollout-watcher.ts";
import { settingOf, summarizeHosts, targetSchema } from "./target.ts";
import type { WorkThrottle } from "./work-throttle.ts";

const TYPE_LABELS: Readonly<Record<TreeField["kind"], string>> = {
  string: "string",
  number: "number",
  boolean: "true | false",
  list: "[list]",
  section: "{fields}",
};

/** Not in any schema, because entries with `off` are removed when the lists are merged. */
const OFF: Field = {
  name: "off",
  takes: TYPE_LABELS.boolean,
  description: offField.description ?? "",
  usual: "false",
  isRequired: false,
  fields: [],
};

/** The minimum interval between two updates. */
const UPDATE_MS_MIN = 250;
const UPDATE_MS_PER_HOST = 0.1;
/** A change and its history record arrive on separate watches. In between, it would look like a manual put. */
const SETTLE_MS = 50;
const IDLE_MS = 60_000;

export async function* changeFeed(
  context: RequestContext,
  { path }: ViewParams,
  throttle: WorkThrottle,
): AsyncIterable<ChangeMessage> {
  const target = targetIn(path);
  const live = await context.fleet();
  using stack = new DisposableStack();
  const done = stack.adopt(new AbortController(), (controller) => controller.abort());
  const { clock } = context;
  const signal = AbortSignal.any([context.signal, done.signal]);
  const wakeup = new Wakeable(clock);
  const watcher = new RolloutWatcher(
    { ...engineContext(context), signal },
    { target, onChange: () => wakeup.wake() },
  );
  const changes = stack.use(new HostChanges(live, clock));
  stack.use(live.listen((keys) => watcher.noteKeys(keys)));
  stack.use(live.listen(() => wakeup.wake()));
  const hosts = new MembershipCache();
  const fields = target !== undefined && target.kind !== "groups" ? entryFields() : [];
  for (
    let sent: ChangeMessage = {};
    !signal.aborted;
    await sleepUnlessAborted(clock, SETTLE_MS, { signal })
  ) {
    const rolloutFields = await watcher.read();
    let members: readonly HostMembership[] = [];
    const render = (): ChangeMessage => {
      const fleet = live.current;
      members = hosts.update(fleet, changes.take());
      const own = target === undefined ? overview(members) : editor(target, { fleet, members });
      return { ...rolloutFields(fleet), groups: groupsOf(fleet, members), fields, ...own };
    };
    const now = await throttle.run({ clock, signal }, render);
    const fresh = Object.entries(now).filter(
      ([name, part]) => !isDeepStrictEqual(part, sent[name as keyof ChangeMessage]),
    );
    sent = now;
    if (fresh.length > 0) yield Object.fromEntries(fresh);
    await sleepUnlessAborted(clock, Math.max(UPDATE_MS_MIN, members.length * UPDATE_MS_PER_HOST), { signal });
    await wakeup.pause(IDLE_MS, signal);
  }
}

function targetIn([kind, name]: readonly string[]): Target | undefined {
  if (kind === undefined || kind === "") return undefined;
  const { data, error } = targetSchema.safeParse({ kind, name });
  if (data !== undefined) return data;
  const issue = error.issues.find(({ code }) => code === "invalid_format");
  throw new ApiError(
    "missing",
    issue ? `Invalid name: expected ${issue.message}.` : "This URL does not identify a group or a host.",
  );
}

function overview(members: readonly HostMembership[]): ChangeMessage {
  return { ownLists: summarizeHosts(members.flatMap(({ ip, hasOwnList }) => (hasOwnList ? ip : []))) };
}

function editor(
  target: Target,
  { fleet, members }: { readonly fleet: FleetKeys; readonly members: readonly HostMembership[] },
): ChangeMessage {
  const stored = storedValueOf(target, fleet);
  if (target.kind === "group")
    return { stored, uptake: uptakeOf(members.filter(({ groups }) => groups.includes(target.name))) };
  const member = membershipOf(target.name, fleet);
  return { stored, uptake: uptakeOf([member]), hostGroups: member.groups };
}

/** A cache, because an editor's feed is recomputed on every status write. */
const storedValues = new WeakMap<object, StoredValue>();

function storedValueOf(target: Target, { prefix, keys }: FleetKeys): StoredValue {
  const kv = keys.get(keyOfSetting(prefix, settingOf(target)));
  if (kv === undefined) return { text: "", digest: null };
  const stored = storedValues.get(kv) ?? {
    text: draftText(target, textOf(kv)),
    digest: digestOrNull(kv.value),
  };
  storedValues.set(kv, stored);
  return stored;
}

export function entryFields(): readonly Field[] {
  const sources = MESSAGE_SOURCES.flatMap((source) =>
    fieldTree(schemaOf(source).entry).filter(({ name }) => name === source),
  ).map((source) => ({ ...source, isRequired: false }));
  return [...[...fieldTree(entrySchema), ...sources].map(fieldOf), OFF];
}

function fieldOf({ name, kind, words, description, defaultValue, isRequired, fields }: TreeField): Field {
  const usual =
    defaultValue === undefined || typeof defaultValue === "object" ? null : flowYaml(defaultValue);
  const takes = words?.join(" | ") ?? TYPE_LABELS[kind];
  return { name, takes, description, usual, isRequired, fields: fields.map(fieldOf) };
}

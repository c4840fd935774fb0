/** Exports the store's settings as a fleet file. The output is deterministic, so that git shows only real changes. */

import { printable } from "../../../base/text/printable.ts";
import { groupNameField } from "../../../conf/fleet/group-names.ts";
import { byName } from "../../format/text.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { identityField } from "./fleet-file.ts";
import { flowYaml } from "./flow-yaml.ts";
import { groupsIn, type StoredSetting, storedSettings, validEntriesIn } from "./stored-settings.ts";

interface ExportedPart {
  members?: readonly string[];
  groups?: readonly string[];
  collect?: readonly unknown[];
}

export interface Exported {
  readonly revision: number;
  /** In file order. */
  readonly groups: ReadonlyMap<string, ExportedPart>;
  readonly hosts: ReadonlyMap<string, ExportedPart>;
  /** Messages about omitted keys and a running rollout. */
  readonly warnings: readonly string[];
}

export function exportFleet(fleet: FleetKeys): Exported {
  const { settings, rolloutNote } = storedSettings(fleet);
  const found: Found = { groupLists: new Map(), hostLists: new Map(), memberships: new Map() };
  const warnings = rolloutNote === undefined ? [] : [rolloutNote];
  for (const [key, stored] of [...settings].sort(([a], [b]) => byName(a, b))) {
    const problem = take(stored, found);
    if (problem !== undefined) warnings.push(`${key} is skipped: ${problem}`);
  }
  const { groupLists, hostLists, memberships } = found;
  const order = groupOrder([...groupLists.keys()], [...memberships.values()]);
  const places = new Map(order.map((name, place) => [name, place]));
  const members = new Map(order.map((name): [string, string[]] => [name, []]));
  const hosts = new Map<string, ExportedPart>();
  for (const ip of [...new Set([...memberships.keys(), ...hostLists.keys()])].sort(byName)) {
    const names = memberships.get(ip) ?? [];
    for (const name of names) members.get(name)?.push(ip);
    const inFileOrder = names.toSorted((a, b) => (places.get(a) ?? 0) - (places.get(b) ?? 0));
    const hasOwnOrder = names.some((name, index) => name !== inFileOrder[index]);
    const collect = hostLists.get(ip);
    if (hasOwnOrder || collect)
      hosts.set(ip, { ...(hasOwnOrder && { groups: names }), ...(collect && { collect }) });
  }
  const groups = [...members].map(([name, ips]): [string, ExportedPart] => {
    const collect = groupLists.get(name);
    return [name, { ...(ips.length > 0 && { members: ips }), ...(collect && { collect }) }];
  });
  return { revision: fleet.revision, groups: new Map(groups), hosts, warnings };
}

/** Prints one member or entry per line, to keep diffs small. */
export function exportText({ revision, groups, hosts, warnings }: Exported): string {
  const lines = [
    ...warnings.map((warning) => `# ${printable(warning)}`),
    `revision: ${revision}`,
    ...(groups.size === 0 ? ["groups: {}"] : ["groups:", ...[...groups].flatMap(partLines)]),
    ...(hosts.size === 0 ? [] : ["hosts:", ...[...hosts].flatMap(partLines)]),
  ];
  return `${lines.join("\n")}\n`;
}

/** Built by hand, because group order matters and a JavaScript object would move names such as `10` to the front. */
export function exportJson({ revision, groups, hosts }: Exported): string {
  const section = (parts: Exported["groups"]) =>
    [...parts].map(([name, part]) => `${JSON.stringify(name)}:${JSON.stringify(part)}`).join(",");
  return `{"revision":${revision},"groups":{${section(groups)}},"hosts":{${section(hosts)}}}\n`;
}

interface Found {
  readonly groupLists: Map<string, readonly unknown[]>;
  readonly hostLists: Map<string, readonly unknown[]>;
  readonly memberships: Map<string, readonly string[]>;
}

/** Adds the setting to `found`, or returns why it can't be exported. */
function take({ setting, value }: StoredSetting, found: Found): string | undefined {
  const isGroup = setting.kind === "group list";
  const name = isGroup ? setting.group : setting.ip;
  const expected = (isGroup ? groupNameField : identityField).safeParse(name).error?.issues[0]?.message;
  if (expected !== undefined) return `no agent reads it, expected ${expected}`;
  if (setting.kind === "host groups") {
    const names = groupsIn(value);
    if ("problem" in names) return names.problem;
    found.memberships.set(name, names.value);
    return undefined;
  }
  const entries = validEntriesIn(value);
  if ("problem" in entries) return entries.problem;
  (isGroup ? found.groupLists : found.hostLists).set(name, entries.value);
  return undefined;
}

/** Sorts by name, but after the groups that precede them on hosts. Only hosts that disagree then need an explicit order. */
function groupOrder(
  listed: readonly string[],
  memberships: readonly (readonly string[])[],
): readonly string[] {
  const earlier = new Map(listed.map((name) => [name, new Set<string>()]));
  for (const names of memberships) {
    for (const [index, name] of names.entries()) {
      const before = earlier.get(name) ?? new Set();
      earlier.set(name, before);
      const previous = names[index - 1];
      if (previous !== undefined && !earlier.get(previous)?.has(name)) before.add(previous);
    }
  }
  const order = new Set<string>();
  const entered = new Set<string>();
  const stack = [...earlier.keys()].sort(byName).reverse();
  for (let name = stack.pop(); name !== undefined; name = stack.pop()) {
    if (entered.has(name)) order.add(name);
    else {
      entered.add(name);
      stack.push(name, ...[...(earlier.get(name) ?? [])].filter((one) => !entered.has(one)));
    }
  }
  return [...order];
}

function partLines([name, { members, groups, collect }]: readonly [string, ExportedPart]): readonly string[] {
  const list = (field: string, items: readonly unknown[] | undefined) => {
    if (items === undefined) return [];
    if (items.length === 0) return [`    ${field}: []`];
    return [`    ${field}:`, ...items.map((item) => `      - ${flowYaml(item)}`)];
  };
  return [
    `  ${flowYaml(name)}:`,
    ...list("members", members),
    ...(groups === undefined ? [] : [`    groups: ${flowYaml(groups)}`]),
    ...list("collect", collect),
  ];
}

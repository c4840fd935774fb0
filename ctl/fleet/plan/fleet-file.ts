/** Parses and validates `fleet.yaml`. See docs/guides/rollouts.md#plan-and-apply. */
import { z } from "zod";
import { printable } from "../../../base/text/printable.ts";
import { groupNameField } from "../../../conf/fleet/group-names.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import { isSection } from "../../../conf/schema/coerce.ts";
import { decodeText } from "../../../conf/schema/decode-text.ts";
import { type FieldIssue, fieldName, parseFields, shownValue } from "../../../conf/schema/field-issues.ts";
import { readYaml, type YamlText } from "../../../conf/schema/yaml.ts";
import { CommandFailed } from "../../errors.ts";

export const FILE_BYTES_MAX = 16 * 1024 * 1024;
/** Counted after alias expansion. */
const VALUES_MAX = 5_000_000;
/** Limit on the errors listed in one message. The rest are counted. */
const SHOWN_ISSUES_MAX = 10;
/** Templates end each document with `---`. */
const EMPTY_LAST_DOCUMENT = /\n---\s*$/;

/** The values that an agent accepts as its `ip`. */
export const identityField = z
  .string()
  .regex(
    /^[A-Za-z0-9][A-Za-z0-9._:-]{0,252}$/,
    "an IP address, or a name with the characters a-z A-Z 0-9 . _ : -",
  );

/** YAML parses `10` as a number and `true` as a boolean. The reader keeps other spellings as strings. */
function namesField(name: z.ZodString) {
  const asText = (value: unknown) => (["number", "boolean"].includes(typeof value) ? String(value) : value);
  return z.array(z.preprocess(asText, name));
}

const groupSchema = z.strictObject({
  members: namesField(identityField)
    .optional()
    .describe(
      "Agent IDs of the hosts in this group, as `logctl agents` shows them. The group `all` contains every host and cannot list members.",
    ),
  collect: z
    .array(z.unknown())
    .optional()
    .describe("The group's collect config. Write `[]` to remove all of its entries."),
});

const hostSchema = z.strictObject({
  groups: namesField(groupNameField)
    .optional()
    .describe(
      "Groups of this host, highest precedence first. Its other groups follow in file order, and a host can be in at most 32. If a group listed here has `members`, they must include this host.",
    ),
  collect: z
    .array(z.unknown())
    .optional()
    .describe(
      "The host's own collect config. Its entries take precedence over group entries with the same path.",
    ),
});

/** The structure of `fleet.yaml`. Entries and the names of groups and hosts are validated separately. */
export const fleetFileSchema = z.strictObject({
  revision: z
    .int()
    .min(0)
    .optional()
    .describe(
      "Store revision that the file is based on, as written by `logctl export`. `logctl apply` overwrites manual changes made up to this revision, but needs `--overwrite` for later ones.",
    ),
  groups: z
    .record(z.string(), groupSchema)
    .default({})
    .describe(
      "Groups by name. A name has up to 63 characters of `a-z A-Z 0-9 . _ -` and starts with a letter or digit. If two groups of a host have an entry with the same path, the one that comes first in the file wins.",
    ),
  hosts: z.record(z.string(), hostSchema).default({}).describe("Settings for individual hosts, by agent ID."),
});

/** The entries of `collect` aren't validated yet. */
type FileGroup = Readonly<z.output<typeof groupSchema>>;
type FileHost = Readonly<z.output<typeof hostSchema>>;

export interface FleetFile {
  /** The store revision that the file is based on. */
  readonly revision: number | undefined;
  /** In file order. */
  readonly groups: ReadonlyMap<string, FileGroup>;
  readonly hosts: ReadonlyMap<string, FileHost>;
  /** `fleet.yaml, line 3, column 5`. It searches the file, so call it only for messages that are shown. */
  placeOf(path: readonly PropertyKey[]): string;
}

/** Throws CommandFailed with the line and field of each error. */
export function parseFleetFile(name: string, bytes: Uint8Array): FleetFile {
  const decoded = decodeText(bytes);
  if ("problem" in decoded) throw badFile(name, [decoded.problem]);
  const yaml = readYaml(decoded.text.replace(EMPTY_LAST_DOCUMENT, "\n"), {
    keepsSpelling: true,
    valuesMax: VALUES_MAX,
  });
  if ("problem" in yaml) throw badFile(name, [mergeMark(decoded.text) ?? yaml.problem]);
  const value = yaml.value ?? {};
  if (!isSection(value))
    throw badFile(name, [`it contains ${shownValue(value)}, expected the fields "groups:" and "hosts:"`]);
  const written = normalize(value);
  const parsed = parseFields(fleetFileSchema, written);
  if (parsed.kind === "invalid") throw badFields(name, yaml, parsed.issues);
  const groups = new Map(inOrder(parsed.value.groups, yaml.namesAt(["groups"])));
  const hosts = new Map(Object.entries(parsed.value.hosts));
  const issues = [...nameIssues(written), ...memberIssues({ groups, hosts })];
  if (issues.length > 0) throw badFields(name, yaml, issues);
  // A failed pipe produces an empty file, whereas the export of an empty fleet has `groups: {}`.
  if (groups.size + hosts.size === 0 && !isSection(value.groups))
    throw badFile(name, ["it defines no groups and no hosts: it may be empty or truncated"]);
  const placeOf = (path: readonly PropertyKey[]) => [name, yaml.placeOf(path) ?? []].flat().join(", ");
  return { revision: parsed.value.revision, groups, hosts, placeOf };
}

export function badFile(name: string, problems: readonly string[]): CommandFailed {
  const lead = problems.length === 1 ? " " : "\n  ";
  return new CommandFailed(`Cannot use ${name}:${problems.map((one) => lead + printable(one)).join("")}`);
}

function mergeMark(text: string): string | undefined {
  const index = text.split("\n").findIndex((line) => line.startsWith("<<<<<<< "));
  return index === -1
    ? undefined
    : `line ${index + 1}: found a merge conflict marker (<<<<<<<): resolve the conflict first`;
}

/** Drops `x-…` fields, which hold anchors. Turns empty sections (null in YAML) into objects, and flattens aliased lists. */
function normalize(file: Record<string, unknown>): Record<string, unknown> {
  const flat = (list: unknown) => (Array.isArray(list) ? list.flat() : list);
  const fields = Object.entries(file)
    .filter(([name]) => !name.startsWith("x-"))
    .map(([name, value]) => {
      if (name !== "groups" && name !== "hosts") return [name, value];
      return [name, mapSection(value, (part) => mapSection(part, flat))];
    });
  return Object.fromEntries(fields);
}

function mapSection(section: unknown, change: (value: unknown) => unknown): unknown {
  if (!isSection(section)) return section ?? {};
  return Object.fromEntries(Object.entries(section).map(([name, value]) => [name, change(value)]));
}

function inOrder<Value>(section: Record<string, Value>, names: readonly string[]): [string, Value][] {
  const places = new Map(names.map((name, place) => [name, place]));
  const placeOf = (name: string) => places.get(name) ?? names.length;
  return Object.entries(section).sort(([a], [b]) => placeOf(a) - placeOf(b));
}

function nameIssues(written: Record<string, unknown>): readonly FieldIssue[] {
  return Object.entries({ groups: groupNameField, hosts: identityField }).flatMap(([section, field]) =>
    Object.keys(written[section] ?? {}).flatMap((name) => {
      const expected = field.safeParse(name).error?.issues[0]?.message;
      if (expected === undefined) return [];
      const sentence = `a name under "${section}" is ${shownValue(name)}, expected ${expected}`;
      return [{ path: [section, name], sentence }];
    }),
  );
}

/** A host that names a group but isn't in its `members` was probably edited in only one of the two places. */
function memberIssues({ groups, hosts }: Pick<FleetFile, "groups" | "hosts">): readonly FieldIssue[] {
  const issues: FieldIssue[] = [];
  if ((groups.get(ALL)?.members ?? []).length > 0) {
    const sentence = `every host is already a member of "${ALL}": remove its "members" field`;
    issues.push({ path: ["groups", ALL, "members"], sentence });
  }
  const membersOf = new Map([...groups].map(([name, { members }]) => [name, members && new Set(members)]));
  for (const [ip, host] of hosts) {
    for (const [index, name] of (host.groups ?? []).entries()) {
      if (name === ALL || membersOf.get(name)?.has(ip) !== false) continue;
      const path = ["hosts", ip, "groups", index];
      const sentence = `field "${fieldName(path)}" is "${name}", but that group's members do not include ${ip}: add the host there, or remove the group here`;
      issues.push({ path, sentence });
    }
  }
  return issues;
}

function badFields(name: string, yaml: YamlText, issues: readonly FieldIssue[]): CommandFailed {
  const shown = issues
    .slice(0, SHOWN_ISSUES_MAX)
    .map(({ path, sentence }) => `${yaml.placeOf(path) ?? "the file"}: ${sentence}`);
  const more = issues.length - shown.length;
  return badFile(name, more > 0 ? [...shown, `and ${more} more errors`] : shown);
}

/** Compares the file descriptor and inotify limits with what the list needs. */

import { counted } from "../../../base/text/format.ts";
import { type Finding, failed, ok, orOk, skipped, warning } from "./finding.ts";
import { changeUnit, editConfig } from "./fixes.ts";
import { command } from "./format.ts";
import { holderOf, type Target } from "./target.ts";

/** With fewer left, the next connection or checkpoint may fail. */
const DESCRIPTORS_LEFT_MIN = 8;
/** As in the packaged unit. */
const DESCRIPTORS_ADVISED = 65_536;

export interface DescriptorFacts {
  /** How many files the list matches. */
  readonly files: number;
  /** The most files that the agent keeps open, given its rlimit and config. */
  readonly heldMax: number;
  /** `openFilesMax`, or its default. */
  readonly wantedMax: number;
}

export interface InotifyLimit {
  /** The sysctl(8) name. */
  readonly name: string;
  readonly max: number;
  /** Used by the user's other processes. */
  readonly used: number;
}

export interface InotifyFacts {
  /** Why inotify cannot be used at all. */
  readonly failure?: string | undefined;
  readonly instances: InotifyLimit;
  readonly watches: InotifyLimit;
}

export function checkDescriptors({ files, heldMax, wantedMax }: DescriptorFacts, target: Target): Finding {
  const { descriptorsMax: limit, running, unit } = target;
  if (limit === undefined) return skipped(`cannot read the open file limit of ${holderOf(target)}`);
  const advised = Math.max(DESCRIPTORS_ADVISED, 2 * limit, 2 * files);
  const raise =
    unit === undefined
      ? {
          advice: "Run this in the shell that starts the agent, then restart the agent.",
          commands: [command("ulimit", "-n", advised)],
        }
      : { commands: changeUnit(target, [`LimitNOFILE=${advised}`]) };
  const used = running?.descriptors;
  const allowed = `${holderOf(target)} has a limit of ${limit} open files${used === undefined ? "" : ` (${used} in use)`}`;
  if (used !== undefined && limit - used < DESCRIPTORS_LEFT_MIN) return failed(allowed, raise);
  if (files <= heldMax) return ok(`the collect config matches ${counted(files, "file")}; ${allowed}`);
  const text = `the collect config matches ${files} files, but the agent keeps at most ${heldMax} open, so a file that is deleted while it is closed loses its unread lines`;
  if (heldMax < wantedMax) return warning(`${text}; ${allowed}`, raise);
  return warning(text, editConfig(target, `Set openFilesMax: ${2 * files}.`));
}

export interface EntryMode {
  readonly pattern: string;
  readonly whyPolled?: string | undefined;
  readonly folders: readonly string[];
}

interface WatchLimits {
  /** Why inotify can't be used at all. */
  readonly failure: string | undefined;
  /** Entries with more than `ownFoldersMax` directories share this limit. */
  readonly foldersMax: number;
  readonly ownFoldersMax: number;
}

/** Says which file entries are watched, and why the others are polled. */
export function checkModes(
  modes: readonly EntryMode[],
  { failure, foldersMax, ownFoldersMax }: WatchLimits,
): readonly Finding[] {
  if (modes.length === 0) return [];
  if (failure !== undefined)
    return [
      warning(`all entries are polled, because inotify is unavailable: ${failure}`, {
        advice: "If the koffi addon is missing, reinstall logagent.",
      }),
    ];
  const polled = modes.filter(({ whyPolled }) => whyPolled !== undefined);
  const folders = new Set(modes.flatMap((mode) => mode.folders)).size;
  const large = modes.filter((mode) => mode.whyPolled === undefined && mode.folders.length > ownFoldersMax);
  const competing = folders > foldersMax ? large : [];
  return [
    ok(
      `${modes.length - polled.length - competing.length} of ${counted(modes.length, "file entry", "file entries")} can be watched`,
    ),
    ...polled.map(({ pattern, whyPolled }) => ok(`${pattern} is polled, because ${whyPolled}`)),
    ...competing.map(({ pattern }) =>
      ok(`${pattern} may be polled, because all entries have more than ${foldersMax} directories`),
    ),
  ];
}

/** For names, for closed rotated files, and for logs that a job overwrites. */
const INOTIFY_INSTANCES = 3;

/** Without inotify the agent polls, which adds latency and widens the window for a truncation. */
export function checkInotify(facts: InotifyFacts, watches: number, { user }: Target): readonly Finding[] {
  const needs = [
    { ...facts.instances, what: "instances", needed: watches === 0 ? 0 : INOTIFY_INSTANCES },
    { ...facts.watches, what: "watches", needed: watches },
  ];
  const problems = needs.flatMap(({ name, max, used, what, needed }) => {
    if (needed === 0 || used + needed <= max) return [];
    const setting = `${name}=${2 * Math.max(max, used + needed)}`;
    return warning(
      `user ${user} has ${Math.max(0, max - used)} of ${max} ${what} left, but the agent needs ${needed}; it falls back to polling, which adds latency and misses some losses`,
      {
        commands: [
          command("sysctl", "-w", setting),
          `${command("echo", setting)} >> /etc/sysctl.d/90-logagent.conf`,
        ],
      },
    );
  });
  const { max, used } = facts.watches;
  return orOk(
    problems,
    `the collect config needs up to ${counted(watches, "watch", "watches")}; user ${user} has ${max - used} left`,
  );
}

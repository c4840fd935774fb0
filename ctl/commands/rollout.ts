import type { Command } from "commander";
import { countOption } from "../count-option.ts";
import { readFleetKeys } from "../fleet/fleet-keys.ts";
import { editOf, textOf } from "../rollout/edits.ts";
import { pauseRollout, resumeRollout, undoRollout } from "../rollout/engine.ts";
import { readHistory } from "../rollout/history.ts";
import { differenceText, historyJson, historyText } from "../rollout/history-text.ts";
import {
  addMessageOption,
  addPaceOptions,
  addPrefixOption,
  addWaitOptions,
  checkWaitFlags,
  type PaceFlags,
  paceOf,
  type WaitFlags,
} from "../rollout/options.ts";
import type { Ports } from "../rollout/ports.ts";
import { readRolloutStatus, statusJson, statusText } from "../rollout/status.ts";
import {
  clearLeftovers,
  endingLine,
  expectApplied,
  makeChange,
  portsOf,
  waitIfAsked,
  writing,
} from "../rollout/terminal.ts";
import { momentsOf, type Owner, ownerName, timelineOf } from "../rollout/timeline.ts";
import { refuseUnusable, wayBack } from "../rollout/way-back.ts";
import type { Session } from "../session.ts";
import { CommandFailed, UsageError } from "../usage-error.ts";

/** Each verb has some of them. */
interface Flags extends WaitFlags, PaceFlags {
  readonly prefix: string;
  readonly message: string;
  readonly to?: number;
  readonly force?: true;
  readonly owner: Owner | undefined;
}

type Verb = (session: Session, flags: Flags) => Promise<void>;

/** `rollout status|pause|resume|undo|history|diff` */
export function addRollout(program: Command, session: Session): void {
  const rollout = program
    .command("rollout")
    .description("Steers the running rollout, and shows or undoes earlier changes");
  const add = (usage: string, description: string, verb: Verb): Command => {
    const command = addPrefixOption(rollout.command(usage).description(description));
    if (usage.endsWith("[group]"))
      command.option("--host <ip>", "a host's own list and groups, in place of a group");
    return command.action(() => {
      const { host, ...flags } = command.opts<Flags & { readonly host?: string }>();
      return verb(session, { ...flags, owner: ownerOf({ group: command.args[0], host }) });
    });
  };
  add("status", "Shows where the running rollout stands, and who steers it", status);
  add("pause", "Lets the running rollout take no further step", pause);
  addWaitOptions(
    add("resume", "Ends a pause, and steers the rollout to its end if nobody else does", resume),
  );
  const undoing = add("undo [group]", "Takes back the running rollout; with a group, its last change", undo);
  undoing.option("--to <revision>", "go back to this revision of the group's history", countOption);
  undoing.option("--force", "go back also to a value that no agent can use");
  for (const addOptions of [addMessageOption, addWaitOptions, addPaceOptions]) addOptions(undoing);
  add(
    "history [group]",
    "Lists the changes of the fleet or of a group: revision, time, user, outcome, reason",
    history,
  );
  const diffing = add("diff [group]", "Shows what the last change of a group has changed", diff);
  diffing.option("--to <revision>", "compare to this revision of the group's history", countOption);
}

async function status(session: Session, flags: Flags): Promise<void> {
  const found = await readRolloutStatus(await portsOf(session, { ...flags, hasJson: true }));
  session.io.out(session.formatName === "json" ? statusJson(found) : statusText(found));
}

async function pause(session: Session, flags: Flags): Promise<void> {
  const ports = await portsOf(session, flags);
  const { change } = await writing(session, () => pauseRollout(ports));
  ports.report(
    `Rollout ${change.id} is paused. The hosts that it has reached keep the new lists; logctl rollout resume goes on`,
  );
}

async function resume(session: Session, flags: Flags): Promise<void> {
  checkWaitFlags(flags);
  const ports = await portsOf(session, flags);
  const ending = await writing(session, () => resumeRollout(ports));
  if (ending !== undefined)
    return waitIfAsked(session, { ports, flags }, { ending: expectApplied(ports, ending) });
  ports.report("The pause is over, and the terminal that steers the rollout goes on");
  if (flags.wait) throw new CommandFailed("--wait cannot wait for a rollout that another terminal steers");
}

async function undo(session: Session, flags: Flags): Promise<void> {
  const { owner, to } = flags;
  const pace = paceOf(flags);
  checkWaitFlags(flags);
  if (owner === undefined) {
    if (to !== undefined || pace !== undefined)
      throw new UsageError("--to and --steps need a group, or --host");
    return undoRunning(session, flags);
  }
  const ports = await portsOf(session, flags);
  await clearLeftovers(ports);
  const { fleet, moments } = await readMoments(ports, owner);
  const { goal, changes } = wayBack(moments, { owner, to }, fleet);
  if (changes.length === 0)
    return ports.report(
      `Nothing to undo: ${ownerName(owner)} is the same as ${to === undefined ? goal : `at ${goal}`}`,
    );
  ports.report(`Going back to ${goal}:`);
  session.io.out(differenceText(ports.prefix, changes.map(editOf)));
  if (!flags.force) refuseUnusable(ports.prefix, changes);
  const message = `undo to ${goal}${flags.message && `: ${flags.message}`}`;
  // What was put by hand is in the history that the person has chosen from.
  const ending = await makeChange(session, ports, { fleet, changes, message, pace, overwrite: true });
  await waitIfAsked(session, { ports, flags }, { ending });
}

async function undoRunning(session: Session, flags: Flags): Promise<void> {
  const ports = await portsOf(session, flags);
  const ending = await writing(session, () => undoRollout(ports, flags.message));
  ports.report(endingLine(ending));
  if (ending.outcome === "applied")
    throw new CommandFailed(
      "it was too late to take the rollout back. logctl rollout undo GROUP makes a new change",
    );
  await waitIfAsked(session, { ports, flags }, { ending });
}

async function history(session: Session, flags: Flags): Promise<void> {
  const { io } = session;
  const ports = await portsOf(session, { ...flags, hasJson: true });
  const { moments } = await readMoments(ports, flags.owner);
  if (session.formatName === "json") io.out(historyJson(ports.prefix, moments));
  else if (moments.length > 0) io.out(historyText(ports.prefix, moments));
  else
    ports.report(`The history has no change of ${flags.owner ? ownerName(flags.owner) : `${ports.prefix}/`}`);
}

async function diff(session: Session, flags: Flags): Promise<void> {
  const { owner, to } = flags;
  if (owner === undefined) throw new UsageError("rollout diff needs a group, or --host");
  const ports = await portsOf(session, flags);
  const { fleet, moments } = await readMoments(ports, owner);
  const tried = moments.find(({ outcome, revision }) => outcome === "taken back" && revision === to);
  if (tried !== undefined) {
    ports.report(`Revision ${to} was taken back. It would have changed:`);
    return session.io.out(differenceText(ports.prefix, tried.edits));
  }
  const { goal, changes } = wayBack(moments, { owner, to }, fleet);
  const since = changes.map(({ key, before, after }) => ({
    key,
    before: after ?? null,
    after: textOf(before),
  }));
  ports.report(`From ${goal} to now:${since.length === 0 ? " no change" : ""}`);
  session.io.out(differenceText(ports.prefix, since));
}

/** The keys first: a change that ends between the two reads is left out, and not taken for a put by hand. */
async function readMoments(ports: Ports, owner: Owner | undefined) {
  const fleet = await readFleetKeys(ports);
  const { changes, isTrimmed } = await readHistory(ports);
  const timeline = timelineOf(
    { changes: changes.filter(({ revision }) => revision <= fleet.revision), isTrimmed },
    fleet,
  );
  return { fleet, moments: owner === undefined ? timeline : momentsOf(ports.prefix, timeline, owner) };
}

function ownerOf({ group, host }: Record<"group" | "host", string | undefined>): Owner | undefined {
  if (group !== undefined && host !== undefined)
    throw new UsageError("a group and --host exclude each other, choose one");
  if (group !== undefined) return { group };
  return host === undefined ? undefined : { host };
}

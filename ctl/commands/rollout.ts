import type { Command } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { printable } from "../../base/text/printable.ts";
import { addPrefixOption, countOption } from "../cli/flags.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, printedError, UsageError } from "../errors.ts";
import type { FleetContext } from "../fleet/context.ts";
import { readFleetKeys } from "../fleet/fleet-keys.ts";
import {
  cleanUpAbandonedRollout,
  expectApplied,
  makeChange,
  outcomeLine,
  recordOutcome,
  trackWrites,
  waitIfRequested,
} from "../fleet/rollout/cli/make-change.ts";
import {
  addMessageOption,
  addPaceOptions,
  addWaitOptions,
  type PaceFlags,
  paceOf,
  type WaitFlags,
} from "../fleet/rollout/cli/options.ts";
import { expectKnown, expectRolloutOf, rolloutOf, runningText } from "../fleet/rollout/cli/owners.ts";
import { type ChangingRun, changingVerb } from "../fleet/rollout/cli/run.ts";
import { readRolloutStatus, statusJson, statusText } from "../fleet/rollout/cli/status.ts";
import { runController } from "../fleet/rollout/controller.ts";
import { pauseRollout, resumeRollout, undoRollout } from "../fleet/rollout/engine.ts";
import { readHistory } from "../fleet/rollout/history/history.ts";
import {
  type Difference,
  differenceJson,
  differenceText,
  historyJson,
  historyText,
} from "../fleet/rollout/history/history-text.ts";
import { type Owner, ownerName, timelineFor, timelineOf } from "../fleet/rollout/history/timeline.ts";
import { planUndo, refuseUnusable } from "../fleet/rollout/history/undo.ts";
import { editOf, textOf } from "../fleet/rollout/storage/edits.ts";
import { ROLLED_BACK } from "../fleet/rollout/storage/schema.ts";
import { fleetVerb, type Run } from "../fleet/verb.ts";

/** The union of all subcommands' flags. */
interface Flags extends WaitFlags, PaceFlags {
  readonly prefix: string;
  readonly message: string;
  readonly to?: number;
  readonly force?: true;
  readonly owner: Owner | undefined;
}

type Verb = (flags: Flags) => Promise<void>;

const DETAILS = [
  "An undo is itself a change, so a second undo reverts the first. If a change affected several groups, undo each one. After a manual `put`, undo restores the value of the last `apply`. For a key that was never applied, read its old value with `logctl get --rev`, and put it back.",
  "If the store is full, undo still reverts the hosts: free space, and run it again to record that. After restoring a backup that was taken during a rollout, resume or undo that rollout.",
];

/** `rollout status|pause|resume|undo|history|diff|controller` */
export function addRollout(program: Command, session: Session): void {
  const rollout = program
    .command("rollout")
    .description("Control the running rollout, and show or undo earlier changes");
  addDetails(rollout, DETAILS);
  const reading = (verb: typeof status) => (flags: Flags) => fleetVerb(session, flags, verb);
  const changing = (verb: typeof pause) => (flags: Flags) => changingVerb(session, flags, verb);
  const add = (usage: string, description: string, verb: Verb): Command => {
    const command = addPrefixOption(rollout.command(usage).description(description));
    command.option("--host <agent-id>", "select a host's own collect config and groups instead of a group");
    return command.action(() => {
      const { host, ...flags } = command.opts<Flags & { readonly host?: string }>();
      return verb({ ...flags, owner: ownerOf({ group: command.args[0], host }) });
    });
  };
  add(
    "status [group]",
    "Show the progress of the running rollout, and which process drives it",
    reading(status),
  );
  add("pause [group]", "Pause the running rollout before its next step", changing(pause));
  addWaitOptions(
    add(
      "resume [group]",
      "Resume a paused rollout, and drive it to completion if no other process does",
      changing(resume),
    ),
  );
  const undoing = add(
    "undo [group]",
    "Roll back the running rollout, or the last change to a group or host",
    changing(undo),
  );
  undoing.option("--to <revision>", "roll back to this revision from the history", countOption);
  undoing.option("--force", "roll back even if the old value is invalid");
  for (const addOptions of [addMessageOption, addWaitOptions, addPaceOptions]) addOptions(undoing);
  addFlagRules(undoing, {
    flags: ["--to", "--steps", "--force"],
    text: "requires a group or --host",
    holds: ({ args }) => args.length > 0 || undoing.opts().host !== undefined,
  });
  add("history [group]", "List the changes to the fleet, a group or a host", reading(history)).option(
    "--to <revision>",
    "omit changes after this revision",
    countOption,
  );
  const diffing = add("diff [group]", "Show the last change to a group or host as a diff", reading(diff));
  diffing.option(
    "--to <revision>",
    "compare the current state with this revision from the history",
    countOption,
  );
  addPrefixOption(rollout.command("controller"))
    .description("Keep running, and finish or roll back every rollout that no other process drives")
    .action((flags: Pick<Flags, "prefix">) => fleetVerb(session, flags, controller));
}

async function controller({ session, context, io }: Run): Promise<void> {
  session.runsUntilStopped = true;
  // Fail at once if the store's address or the login is wrong.
  await readRolloutStatus(context);
  context.report(`Watching for abandoned rollouts of ${context.prefix}/`);
  await runController(context, {
    onFinished: (finished) => context.report(outcomeLine(finished)),
    onError: (error) => io.err(`Warning: ${printable(printedError(error))}\n`),
  });
}

async function status({ session, context }: Run, { owner }: Flags): Promise<void> {
  const found = await readRolloutStatus(context);
  if (owner !== undefined && (await rolloutOf(context, owner)) === undefined) {
    const { items } = await readTimeline(context, owner);
    const last = items.findLast((item) => item.outcome !== "by hand");
    const own = { state: undefined, driver: undefined, observed: undefined, last };
    return session.io.out(
      session.formatName === "json" ? statusJson(own) : statusText(own, ownerName(owner)),
    );
  }
  session.io.out(session.formatName === "json" ? statusJson(found) : statusText(found));
}

async function pause(run: ChangingRun, { owner }: Flags): Promise<void> {
  await expectRolloutOf(run.context, owner);
  const { change } = await trackWrites(run, pauseRollout);
  Object.assign(run.result, { outcome: "paused", id: change.id });
  run.context.report(
    `Rollout ${change.id} is paused. Hosts that are already updated keep the new config. To continue, run logctl rollout resume`,
  );
}

async function resume(run: ChangingRun, flags: Flags): Promise<void> {
  await expectRolloutOf(run.context, flags.owner);
  const finished = await trackWrites(run, resumeRollout);
  if (finished !== undefined) return waitIfRequested(run, flags, { finished: expectApplied(run, finished) });
  run.result.outcome = "resumed";
  run.context.report("The rollout has resumed in the process that drives it");
  if (flags.wait) throw new CommandFailed("--wait cannot wait for a rollout that another process drives");
}

async function undo(run: ChangingRun, flags: Flags): Promise<void> {
  const { context } = run;
  const { owner, to } = flags;
  const pace = paceOf(flags);
  if (owner === undefined) return undoRunning(run, flags);
  await cleanUpAbandonedRollout(context);
  // The user probably means the running rollout, but this would undo the change before it.
  const running = await rolloutOf(context, owner);
  if (running !== undefined) {
    const next = `To roll it back, run logctl rollout undo without ${"group" in owner ? "a group" : "--host"}`;
    throw new CommandFailed(printable(`nothing was changed: ${runningText(running, owner)}. ${next}`));
  }
  const { fleet, items } = await readTimeline(context, owner);
  const { goal, changes } = planUndo(items, { owner, to }, fleet);
  if (changes.length === 0)
    return context.report(
      `Nothing to undo: ${ownerName(owner)} is the same as ${to === undefined ? goal : `at ${goal}`}`,
    );
  context.report(`Rolling back to ${goal}:`);
  run.io.out(differenceText(context.prefix, changes.map(editOf)));
  if (!flags.force) refuseUnusable(context.prefix, changes);
  const message = `undo to ${goal}${flags.message && `: ${flags.message}`}`;
  // Manual changes are in the history that the user chose from, so they may be overwritten.
  const finished = await makeChange(run, { fleet, changes, message, pace, overwrite: true });
  await waitIfRequested(run, flags, { finished });
}

async function undoRunning(run: ChangingRun, flags: Flags): Promise<void> {
  const finished = await trackWrites(run, (context) => undoRollout(context, flags.message));
  recordOutcome(run, finished);
  run.context.report(outcomeLine(finished));
  if (finished.outcome === "applied")
    throw new CommandFailed(
      "it was too late to roll back. Run logctl rollout undo GROUP to revert it with a new change",
    );
  await waitIfRequested(run, flags, { finished });
}

async function history(run: Run, { owner, to }: Flags): Promise<void> {
  const { session, context } = run;
  await noteActiveRollout(run, owner);
  const all = (await readTimeline(context, owner)).items;
  const items =
    to === undefined ? all : all.slice(0, all.findLastIndex(({ revision = Infinity }) => revision <= to) + 1);
  if (session.formatName === "json") session.io.out(historyJson(context.prefix, items));
  else if (items.length > 0) session.io.out(historyText(context.prefix, items));
  else {
    const whose = owner ? ownerName(owner) : `${context.prefix}/`;
    context.report(
      `The history has no changes to ${whose}${to === undefined ? "" : ` up to revision ${to}`}`,
    );
  }
}

async function diff(run: Run, { owner, to }: Flags): Promise<void> {
  const { session, context } = run;
  if (owner === undefined) throw new UsageError("rollout diff requires a group or --host");
  const show = (title: string, differences: readonly Difference[]) => {
    if (session.formatName === "json")
      return session.io.out(`${JSON.stringify(differenceJson(differences))}\n`);
    context.report(title);
    session.io.out(differenceText(context.prefix, differences));
  };
  await noteActiveRollout(run, owner);
  const { fleet, items } = await readTimeline(context, owner);
  const tried = items.find(({ outcome, revision }) => outcome === ROLLED_BACK && revision === to);
  if (tried !== undefined) return show(`Revision ${to} was rolled back. It would have changed:`, tried.edits);
  const { goal, changes } = planUndo(items, { owner, to }, fleet);
  const since = changes.map(({ key, before, after }) => ({
    key,
    before: after ?? null,
    after: textOf(before),
  }));
  show(`From ${goal} to now:${since.length === 0 ? " no change" : ""}`, since);
}

/** A rollout enters the history only when it ends. */
async function noteActiveRollout({ context, io }: Run, owner: Owner | undefined): Promise<void> {
  const running = await rolloutOf(context, owner);
  if (running !== undefined)
    io.err(
      `Note: ${printable(runningText(running, owner))}, and is not shown here: see logctl rollout status\n`,
    );
}

/** Reads the keys first, so a change that ends between the two reads is omitted rather than mistaken for a manual put. */
async function readTimeline(context: FleetContext, owner: Owner | undefined) {
  const fleet = await readFleetKeys(context);
  const { changes, isTrimmed } = await readHistory(context);
  const timeline = timelineOf(
    { changes: changes.filter(({ revision }) => revision <= fleet.revision), isTrimmed },
    fleet,
  );
  if (owner === undefined) return { fleet, items: timeline };
  const items = timelineFor(context.prefix, timeline, owner);
  if (items.length === 0) expectKnown(owner, fleet);
  return { fleet, items };
}

function ownerOf({ group, host }: Record<"group" | "host", string | undefined>): Owner | undefined {
  if (group !== undefined && host !== undefined)
    throw new UsageError("a group and --host cannot be used together");
  if (group !== undefined) return { group };
  return host === undefined ? undefined : { host };
}

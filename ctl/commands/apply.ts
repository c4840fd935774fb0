import { type Command, Option } from "commander";
import { printable } from "../../base/text/printable.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, UsageError } from "../errors.ts";
import { fleetHosts } from "../fleet/hosts.ts";
import { planJson } from "../fleet/plan/plan-json.ts";
import { planText } from "../fleet/plan/plan-text.ts";
import { readPlan } from "../fleet/plan/read-plan.ts";
import {
  cleanUpAbandonedRollout,
  detachChange,
  makeChange,
  waitIfRequested,
} from "../fleet/rollout/cli/make-change.ts";
import {
  addFileOptions,
  addMessageOption,
  addPaceOptions,
  addWaitOptions,
  type FileFlags,
  type PaceFlags,
  paceOf,
  type WaitFlags,
} from "../fleet/rollout/cli/options.ts";
import { preflight } from "../fleet/rollout/cli/preflight.ts";
import { type ChangingRun, changingVerb } from "../fleet/rollout/cli/run.ts";

interface Flags extends FileFlags, WaitFlags, PaceFlags {
  readonly message: string;
  readonly force: boolean;
  readonly detach: boolean;
  readonly dryRun?: string | true;
}

const DETAILS = [
  "Hosts are chosen by a hash, so the percentages of steps are approximate. The percentages of gates round down: 1% allows no host in a step of under 100, and 100% disables the gate.",
  "During a rollout, you can apply only small changes to other keys, without steps. A `put` to one of the rollout's keys reaches all hosts at once, and rolls back the rest. A detached rollout is rolled back if no controller takes it within 15 s.",
  "Use `--prune` only with a file that describes the whole fleet. It refuses to remove all entries from more than 10 hosts and over half of the fleet: apply `collect: []` first. After rebuilding the store, apply without `--steps`.",
];

/** `apply -f FILE`: atomically updates the store to match the file. */
export function addApply(program: Command, session: Session): void {
  const command = program
    .command("apply")
    .description("Apply a fleet file atomically, at once or in steps with automatic rollback");
  addDetails(command, DETAILS);
  addFileOptions(command)
    .option("--force", "apply even if the plan has errors", false)
    .option("--detach", "hand the rollout over to a controller or the console, and exit", false)
    .addOption(new Option("--dry-run [how]").hideHelp());
  for (const add of [addMessageOption, addWaitOptions, addPaceOptions]) add(command);
  command.action(() => {
    const flags = command.opts<Flags>();
    if (flags.dryRun !== undefined)
      throw new UsageError("apply has no --dry-run: use logctl plan -f FILE to preview the changes");
    return changingVerb(session, flags, apply);
  });
}

async function apply(run: ChangingRun, flags: Flags): Promise<void> {
  const { session, context } = run;
  const { file, prune, message, overwrite } = flags;
  const pace = paceOf(flags);
  if (flags.detach && (pace === undefined || flags.wait))
    throw new UsageError("--detach requires --steps, and cannot be used with --wait");
  await cleanUpAbandonedRollout(context);
  // Use the shared input, because a password may precede the file on stdin.
  const read = await readPlan({ ...context, file, prune, io: { input: session.input } });
  const {
    refusals: [obstacle],
    warnings,
  } = await preflight(context, read, flags);
  const plan = { ...read, warnings: [...read.warnings, ...warnings] };
  const { fleet, changes, seenRevision } = plan;
  if (session.formatName === "json") run.result.plan = planJson(plan);
  run.io.out(planText(plan));
  if (plan.refusals.length > 0 && !flags.force)
    throw new CommandFailed(
      "nothing was changed, because the plan has errors. Fix the file, or use --force to apply it anyway",
    );
  if (obstacle !== undefined) throw new CommandFailed(printable(`nothing was changed: ${obstacle}`));
  const request = { fleet, changes, message, pace, seenRevision, overwrite };
  if (flags.detach && changes.length > 0) return await detachChange(run, request);
  const { revision } = changes.length > 0 ? await makeChange(run, request) : fleet;
  const written = pace === undefined ? { before: fleet, revision } : undefined;
  const hosts = changes.length === 0 ? fleetHosts(fleet) : plan.affected;
  await waitIfRequested(run, flags, { ips: hosts.map(({ ip }) => ip), written });
}

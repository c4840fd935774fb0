import type { Command } from "commander";
import { fleetHosts } from "../fleet/hosts.ts";
import { planText } from "../plan/plan-text.ts";
import { readPlan } from "../plan/read-plan.ts";
import { printable } from "../plan/words.ts";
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
import { busyError, readStanding } from "../rollout/seat.ts";
import { clearLeftovers, makeChange, portsOf, waitIfAsked } from "../rollout/terminal.ts";
import type { Session } from "../session.ts";
import { CommandFailed } from "../usage-error.ts";

interface Flags extends WaitFlags, PaceFlags {
  readonly file: string;
  readonly prefix: string;
  readonly message: string;
  readonly prune: boolean;
  readonly force: boolean;
  readonly overwrite: boolean;
}

/** `apply -f FILE`: makes the store say what the file says, all or nothing. */
export function addApply(program: Command, session: Session): void {
  const command = program
    .command("apply")
    .description(
      "Changes the fleet to what a fleet.yaml says: all or nothing, at once or in steps that stop by themselves",
    )
    .requiredOption("-f, --file <path>", "the fleet's file, or - for standard input")
    .option("--prune", "also delete the groups and own lists that the file does not name", false)
    .option("--force", "go on although the plan would be refused", false)
    .option("--overwrite", "go on although a key was changed by hand after the file's revision", false);
  for (const add of [addPrefixOption, addMessageOption, addWaitOptions, addPaceOptions]) add(command);
  command.action(() => apply(session, command.opts<Flags>()));
}

async function apply(session: Session, flags: Flags): Promise<void> {
  const { file, prune, message, overwrite } = flags;
  const pace = paceOf(flags);
  checkWaitFlags(flags);
  const ports = await portsOf(session, flags);
  await clearLeftovers(ports);
  // A password may come first on standard input.
  const plan = await readPlan({ ...ports, file, prune, io: { input: session.input } });
  const { fleet, changes, seenRevision } = plan;
  session.io.out(planText(plan));
  if (plan.refusals.length > 0 && !flags.force)
    throw new CommandFailed(
      "nothing is changed, because the plan is refused. Mend the file, or go on with --force",
    );
  if (changes.length === 0) {
    // While a rollout stands, the hosts may run something else than the file says, now or at its end.
    const standing = await readStanding(ports);
    if (standing.state !== undefined) throw new CommandFailed(printable(busyError(standing).message));
  } else await makeChange(session, ports, { fleet, changes, message, pace, seenRevision, overwrite });
  const hosts = changes.length === 0 ? fleetHosts(fleet) : plan.affected;
  await waitIfAsked(session, { ports, flags }, { ips: hosts.map(({ ip }) => ip) });
}

/** Joins the engine to a command line. */
import { hostname, userInfo } from "node:os";
import { systemClock } from "../../base/clock.ts";
import { CodedError, unlessSystemError } from "../../base/errors.ts";
import { systemRandom } from "../../base/random.ts";
import { ClientError } from "../../store/client/client-error.ts";
import { LiveKeys } from "../fleet/live-keys.ts";
import { waitForHosts } from "../fleet/wait.ts";
import { formatSeconds } from "../go-text.ts";
import { printable } from "../plan/words.ts";
import type { Session } from "../session.ts";
import { CommandFailed, UsageError } from "../usage-error.ts";
import { hostsChangedBy } from "./audience.ts";
import { applyChanges, type ChangeRequest, finishLeftovers } from "./engine.ts";
import { type Ending, readEdits } from "./history.ts";
import { WAIT_TIMEOUT_DEFAULT_MS, type WaitFlags } from "./options.ts";
import type { Ports } from "./ports.ts";

/** The key of a dead agent stays for 30 s, and a busy one may write its figures only once a minute. */
const SHORT_BAKE_MS = 60_000;

/** Throws UsageError for a format that the verb does not have. */
export async function portsOf(
  session: Session,
  { prefix, hasJson = false }: { readonly prefix: string; readonly hasJson?: boolean },
): Promise<Ports> {
  const { io, formatName, signal } = session;
  if (formatName !== "simple" && !(hasJson && formatName === "json"))
    throw new UsageError(`${formatName} not supported as output format`);
  session.promptsOnStderr = true;
  const { credentials } = await session.clientOptions();
  return {
    client: await session.client(),
    prefix: prefix.replace(/\/+$/, ""),
    user: credentials !== undefined && "user" in credentials ? credentials.user : localUser(io.env),
    clock: systemClock,
    random: systemRandom,
    report: (line) => io.out(`${printable(line)}\n`),
    signal,
  };
}

/** Runs a call that writes. If it is cut off, the person hears how to go on. */
export async function writing<Result>({ io }: Session, call: () => Promise<Result>): Promise<Result> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof ClientError || io.signal.aborted) io.err(CUT_OFF);
    else if (error instanceof CodedError) throw new CommandFailed(printable(error.message));
    throw error;
  }
}

const CUT_OFF = `Stopped before the end. A rollout that has begun stays where it is, and no gate is asked.
  logctl rollout status    shows where it stands, or how it has ended
  logctl rollout resume    goes on
  logctl rollout undo      takes it back
`;

/** To be called before the keys are read for a change. */
export async function clearLeftovers(ports: Ports): Promise<void> {
  const ending = await finishLeftovers(ports);
  if (ending !== undefined)
    ports.report(`An earlier rollout of ${ending.user} was left unfinished. ${endingLine(ending)}`);
}

/** Throws CommandFailed unless it is applied. */
export async function makeChange(session: Session, ports: Ports, request: ChangeRequest): Promise<Ending> {
  const bakeMs = request.pace?.bakeMs ?? SHORT_BAKE_MS;
  if (bakeMs < SHORT_BAKE_MS) {
    const blind = "may end before a dead agent, a loss or a growing lag shows";
    session.io.err(`Warning: a bake of ${formatSeconds(bakeMs)} ${blind}; 1m or more sees them\n`);
  }
  return expectApplied(ports, await writing(session, () => applyChanges(ports, request)));
}

/** Tells how it has ended. Throws CommandFailed unless it is applied. */
export function expectApplied({ report }: Ports, ending: Ending): Ending {
  if (ending.outcome === "taken back")
    throw new CommandFailed(
      printable(`the change is taken back, as revision ${ending.revision}: ${ending.why}`),
    );
  report(endingLine(ending));
  return ending;
}

export function endingLine({ outcome, revision, what, why }: Ending): string {
  return `Revision ${revision} is ${outcome}: ${what}${why === undefined ? "" : `; ${why}`}`;
}

/** With `--wait`: for these hosts, or for those that the change touches. Sets the exit code. */
export async function waitIfAsked(
  session: Session,
  { ports, flags }: { readonly ports: Ports; readonly flags: WaitFlags },
  whom: { readonly ips: readonly string[] } | { readonly ending: Ending },
): Promise<void> {
  if (!flags.wait) return;
  await using live = await LiveKeys.open(ports);
  const ips = "ips" in whom ? whom.ips : await hostsOf(ports, { ...whom, live });
  const timeoutMs = flags.timeout ?? WAIT_TIMEOUT_DEFAULT_MS;
  const { applied } = await waitForHosts({ live, ips, timeoutMs, io: session.io, clock: ports.clock });
  if (applied.length < ips.length) session.exitCode = 1;
}

async function hostsOf(
  ports: Ports,
  { ending, live }: { readonly ending: Ending; readonly live: LiveKeys },
): Promise<readonly string[]> {
  const edits = await readEdits(ports, ending);
  const other = ending.outcome === "applied" ? edits.map((edit) => ({ ...edit, after: edit.before })) : edits;
  return hostsChangedBy(other, live.current);
}

/** A container's user may have no name. */
function localUser(env: Session["io"]["env"]): string {
  return `${env.SUDO_USER ?? unlessSystemError(() => userInfo().username) ?? "unknown"}@${hostname()}`;
}

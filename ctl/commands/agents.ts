import type { Command } from "commander";
import { systemClock } from "../../base/async/clock.ts";
import { hostKeys } from "../../conf/fleet/keys.ts";
import { ClientError } from "../../store/client/client-error.ts";
import type { ConnectionState } from "../../store/client/types.ts";
import { canRedraw } from "../cli/screen.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, printedError, UsageError } from "../errors.ts";
import { agentsWriter } from "../fleet/agents/agent-format.ts";
import { agentPage } from "../fleet/agents/agent-page.ts";
import { checkText, failingAgents } from "../fleet/agents/check.ts";
import { countGroups, countsLine, groupsTable } from "../fleet/agents/counts.ts";
import { groupHint } from "../fleet/agents/group-findings.ts";
import { type AgentsOptions, addAgentsOptions, FLEET_OPTIONS } from "../fleet/agents/options.ts";
import { noSuchAgent, readAgent, readFleet, unknownAgent } from "../fleet/agents/read-fleet.ts";
import type { AgentReport } from "../fleet/agents/report.ts";
import { hasProblem, isInGroup, selectAgents } from "../fleet/agents/selection.ts";
import { watchAgents } from "../fleet/agents/watch-agents.ts";
import { changesView, type Overview, overviewView, screenView } from "../fleet/agents/watch-views.ts";
import { LiveKeys } from "../fleet/live-keys.ts";
import { abandonedRollout } from "../fleet/rollout/abandoned.ts";
import { goJson } from "../format/go-json.ts";
import { oneLine } from "../format/text.ts";

/** Selects all agents under the prefix, or the one with `ip`. */
interface AgentsRequest extends AgentsOptions {
  readonly ip: string | undefined;
}

/** `agents [agent-id] [options]` */
export function addAgents(program: Command, session: Session): void {
  const command = addAgentsOptions(program.command("agents [agent-id]")).description(
    "Show the status of all agents, or the tasks and problems of one agent",
  );
  command.action(async (ip: string | undefined) => {
    const options = command.opts<AgentsOptions>();
    const request = { ...options, ip };
    const ofFleet = FLEET_OPTIONS.find((name) => options[name] !== undefined);
    if (ip !== undefined && ofFleet !== undefined)
      throw new UsageError(`--${ofFleet} cannot be used with a single agent (${oneLine(ip)})`);
    if (options.check) await check(session, request);
    else if (options.watch) await watch(session, request);
    else if (ip === undefined) await showFleet(session, request);
    else await showAgent(session, { ...request, ip });
  });
}

async function showFleet(session: Session, request: AgentsRequest): Promise<void> {
  const { io } = session;
  const write = agentsWriter(session.formatName, session.formatOptions);
  const overview = overviewOf(session, request);
  const agents = await read(session, request);
  const shown = selectAgents(agents, request);
  if (overview === undefined) write(shown);
  else io.out(overview(shown));
  if (agents.length === 0) io.err(`No agents under ${request.prefix}/\n`);
  else for (const problem of emptyGroups(agents, request)) io.err(`Warning: ${problem}\n`);
  if (!io.isTerminal || overview !== undefined) return;
  // A single row needs no summary.
  if (agents.length > 1) io.err(`${countsLine(shown, agents.length)}\n`);
  if (shown.some(hasProblem)) io.err("For details and advice, run logctl agents AGENT\n");
}

async function showAgent(session: Session, request: AgentsRequest & { readonly ip: string }): Promise<void> {
  const write = agentsWriter(session.formatName, session.formatOptions);
  const agents = await read(session, request);
  if (agents.length === 0)
    throw await unknownAgent(
      { client: await session.client(), prefix: request.prefix, signal: session.signal },
      request.ip,
    );
  const configKey = hostKeys(request.prefix, request.ip).list;
  const isForPeople = ["simple", "table"].includes(session.formatName);
  if (!isForPeople) write(agents);
  else session.io.out(agents.map((agent) => agentPage(agent, { configKey })).join("\n"));
}

/** Monitoring systems read stdout, so a failure to run the check is printed there too. */
async function check(session: Session, request: AgentsRequest): Promise<void> {
  const write = agentsWriter(session.formatName, session.formatOptions);
  const isText = session.formatName === "simple";
  try {
    const all = await read(session, request);
    // A mistyped prefix or group must not report OK.
    if (all.length === 0) throw nothingFound(request);
    const [problem] = emptyGroups(all, request);
    if (problem !== undefined) throw new CommandFailed(problem);
    const agents = selectAgents(all, request);
    const failing = failingAgents(agents);
    const store = {
      client: await session.client(),
      prefix: request.prefix,
      clock: systemClock,
      signal: session.signal,
    };
    const abandoned = request.ip === undefined ? await abandonedRollout(store) : undefined;
    if (abandoned !== undefined) session.io[isText ? "out" : "err"](`FAILED: ${oneLine(abandoned)}\n`);
    if (!isText) write(failing);
    else if (abandoned === undefined || failing.length > 0) session.io.out(checkText(agents));
    if (failing.length > 0 || abandoned !== undefined) session.exitCode = 1;
  } catch (error) {
    const isExpected = error instanceof ClientError || error instanceof CommandFailed;
    if (!isText || !isExpected || session.signal.aborted) throw error;
    session.io.out(`FAILED: ${oneLine(printedError(error))}\n`);
    session.exitCode = 1;
  }
}

async function watch(session: Session, request: AgentsRequest): Promise<void> {
  const { io, signal } = session;
  const [isJson, overview] = [isJsonWanted(session), overviewOf(session, request)];
  const isScreen = canRedraw(io) && !isJson;
  const printed = overview === undefined ? changesView(io, { isJson }) : overviewView(io, overview);
  const view = isScreen ? screenView(io, overview) : printed;
  // Few agents fit on a screen, so show problems first.
  const selection = isScreen ? { sort: "problems" as const, ...request } : request;
  session.runsUntilStopped = true;
  let storeError: string | undefined;
  const onConnectionState = (state: ConnectionState) => {
    storeError = state.kind === "connected" ? undefined : `${state.endpoint}: ${state.reason}`;
  };
  const client = await session.clientWith({ ...(await session.clientOptions()), onConnectionState });
  await using live = await LiveKeys.open({ client, prefix: request.prefix, signal });
  let isFirst = true;
  for await (const sample of watchAgents({
    live,
    storeError: () => storeError,
    clock: systemClock,
    signal,
  })) {
    if (isFirst) for (const problem of emptyGroups(sample.agents, request)) io.err(`Warning: ${problem}\n`);
    isFirst = false;
    const named = sample.agents.filter(({ id }) => id === (request.ip ?? id));
    view(sample, selectAgents(named, selection));
  }
}

/** The renderer for `--count` or `--summary`, if either is set. */
function overviewOf(session: Session, { count, summary }: AgentsRequest): Overview | undefined {
  if (!count && !summary) return undefined;
  const isJson = isJsonWanted(session);
  if (count) return (shown) => `${shown.length}\n`;
  return isJson ? (shown) => `${goJson(countGroups(shown))}\n` : groupsTable;
}

/** Throws UsageError unless the format is `json`, `simple` or `table`. */
function isJsonWanted({ formatName }: Session): boolean {
  if (["simple", "table", "json"].includes(formatName)) return formatName === "json";
  throw new UsageError(`${formatName} not supported as output format`);
}

/** A message for each requested group that has no agent. */
function emptyGroups(agents: readonly AgentReport[], { group: requested = [] }: AgentsRequest): string[] {
  const empty = requested.filter((group) => !agents.some((agent) => isInGroup(agent, group)));
  const known = empty.length === 0 ? [] : [...new Set(agents.flatMap(({ groups }) => groups))];
  return empty.map((group) => oneLine(`no agent is in group ${group}${groupHint(group, known)}`));
}

async function read(session: Session, { prefix, ip, check }: AgentsRequest): Promise<readonly AgentReport[]> {
  // Such hosts have only a warning, so `--check` would report OK for a group in which no agent runs.
  const listsAwaited = !check;
  const source = {
    client: await session.client(),
    prefix,
    nowMs: Date.now(),
    listsAwaited,
    signal: session.signal,
  };
  return ip === undefined ? await readFleet(source) : await readAgent(source, ip);
}

function nothingFound({ prefix, ip }: AgentsRequest): CommandFailed {
  if (ip !== undefined) return noSuchAgent({ prefix, ip });
  return new CommandFailed(`no agents under ${prefix}/: no collect config or status found`);
}

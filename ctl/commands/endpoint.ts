import type { Command } from "commander";
import { systemClock } from "../../base/async/clock.ts";
import { inheritFlags } from "../../base/flag-rules.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { ClientError } from "../../store/client/client-error.ts";
import { addNegations, countOption } from "../cli/flags.ts";
import { readVariables } from "../cli/global-options.ts";
import { endpointsOf, type Session } from "../cli/session.ts";
import { CommandFailed, printedCause } from "../errors.ts";
import type { EndpointHash, EndpointHealth, EndpointStatus } from "../format/format.ts";

/** `endpoint status | health | hashkv`. Queries each endpoint separately. */
export function addEndpoint(program: Command, session: Session): void {
  const endpoint = program
    .command("endpoint")
    .description("Show the health, status or data hash of endpoints")
    .option("--cluster", "use all endpoints in the member list", false);
  addNegations(endpoint);
  // The only non-global flag that etcdctl also reads from the environment.
  endpoint.hook("preAction", () => readVariables(endpoint, session.io.env));
  endpoint
    .command("status")
    .description("Show the version, database size and Raft status of each endpoint")
    .action(() => printStatus(session, endpoint));
  endpoint
    .command("health")
    .description("Check the health of each endpoint")
    .action(() => printHealth(session, endpoint));
  const hashkv = endpoint
    .command("hashkv")
    .description("Print a hash of each endpoint's key history")
    .option("--rev <n>", "hash the history up to this revision", countOption, 0);
  hashkv.action(() => printHash(session, endpoint, hashkv.opts<{ readonly rev: number }>().rev));
  for (const command of endpoint.commands) inheritFlags(command, "--cluster");
}

async function printStatus(session: Session, command: Command): Promise<void> {
  const write = session.writer("endpointStatus");
  const list: EndpointStatus[] = [];
  const query = async (client: StoreClient, endpoint: string) => {
    list.push({ endpoint, status: await client.status(endpoint, { signal: session.signal }) });
  };
  const failures = await queryEach(session, command, { what: "status", query });
  write(list);
  if (failures.length > 0) session.exitCode = 1;
}

async function printHash(session: Session, command: Command, revision: number): Promise<void> {
  const write = session.writer("endpointHash");
  const list: EndpointHash[] = [];
  const query = async (client: StoreClient, endpoint: string) => {
    list.push({ endpoint, hash: await client.hashKv(endpoint, { revision, signal: session.signal }) });
  };
  const failures = await queryEach(session, command, { what: "hash", query });
  write(list);
  const last = failures.at(-1);
  if (last !== undefined) throw new CommandFailed(last);
}

async function printHealth(session: Session, command: Command): Promise<void> {
  const write = session.writer("endpointHealth");
  const endpoints = await endpointsOf(session, command);
  const list = await Promise.all(endpoints.map((endpoint) => health(session, endpoint)));
  write(list);
  if (list.some((one) => !one.healthy)) throw new CommandFailed("unhealthy cluster");
}

/** Queries the endpoints in sequence. Prints each failure as it occurs, and returns the reasons. */
async function queryEach(
  session: Session,
  command: Command,
  request: {
    readonly what: "status" | "hash";
    readonly query: (client: StoreClient, endpoint: string) => Promise<void>;
  },
): Promise<string[]> {
  const failures: string[] = [];
  for (const endpoint of await endpointsOf(session, command)) {
    const client = await session.client(endpoint);
    try {
      await request.query(client, endpoint);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const reason = printedCause(error);
      failures.push(reason);
      session.io.err(`Failed to get the ${request.what} of endpoint ${endpoint} (${reason})\n`);
    }
  }
  return failures;
}

/** An endpoint is healthy if a linearizable read succeeds and no alarm is active. */
async function health(session: Session, endpoint: string): Promise<EndpointHealth> {
  const { signal } = session;
  const client = await session.client(endpoint);
  const startMs = systemClock.monotonicMs();
  const failure = await failureOf(() => client.get("health", { signal }));
  const tookMs = systemClock.monotonicMs() - startMs;
  const denied = failure?.detail === "etcdserver: permission denied";
  if (failure !== undefined && !denied) {
    return { endpoint, healthy: false, tookMs, error: printedCause(failure) };
  }
  const alarms: string[] = [];
  const alarmFailure = await failureOf(async () => {
    const result = await client.alarms({ signal });
    alarms.push(...result.alarms.map((alarm) => alarm.type));
  });
  if (alarmFailure !== undefined) {
    return { endpoint, healthy: false, tookMs, error: "Unable to fetch the alarm list" };
  }
  const error = alarms.length === 0 ? "" : `Active Alarm(s): ${alarms.map((alarm) => `${alarm} `).join("")}`;
  return { endpoint, healthy: error === "", tookMs, error };
}

async function failureOf(act: () => Promise<unknown>): Promise<ClientError | undefined> {
  try {
    await act();
    return undefined;
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
}

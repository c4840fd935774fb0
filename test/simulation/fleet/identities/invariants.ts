import { type AgentReport, fleetReport } from "../../../../ctl/fleet/agents/report.ts";
import { NO_CONFIG } from "../../../../logagent/control/status/config-state.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { configKey } from "./events.ts";
import type { Fleet } from "./fleet.ts";
import type { SimAgent } from "./sim-agent.ts";

const LOOPBACK = "127.0.0.1";

/** The identity and topic that an agent is running. */
export interface Running {
  readonly ip: string | undefined;
  readonly topic: string | undefined;
}

export function runningOf({ watcher, tasks }: SimAgent): Running {
  return { ip: watcher.session?.ip, topic: tasks[0]?.entry.topic };
}

/** Checks the invariants that hold once the events have stopped and the fleet has converged. */
export function checkSettled(fleet: Fleet): void {
  const rows = fleetReport("/logagent", fleet.store.below("/logagent/"), fleet.clock.wallMs());
  const living = rows.filter(({ status }) => status !== undefined);
  checkInvariant("the store shows each agent once", living.length === fleet.agents.size, () =>
    living.map(({ id, status }) => `${id} ${status?.instance?.host}`).join(),
  );
  for (const agent of fleet.agents) {
    checkIdentity(agent, fleet);
    checkList(agent, fleet);
    checkStatus(agent, fleet, rows);
  }
}

function checkIdentity(agent: SimAgent, fleet: Fleet): void {
  const { server, watcher } = agent;
  const { ip = "" } = runningOf(agent);
  const describe = () => `${server.name} at ${server.address} goes by ${ip}`;
  if (server.ip !== "auto") {
    checkInvariant("a written identity stays", ip === server.ip, describe);
    return;
  }
  const hasConfig = topicIn(fleet, ip) !== undefined || watcher.session?.config.state.storeIsOlder === true;
  checkInvariant(
    "only a config keeps a machine from its address",
    ip === server.address || hasConfig,
    describe,
  );
  const hasOwnList = ![undefined, "refused"].includes(topicIn(fleet, server.address ?? ""));
  checkInvariant(
    "a machine follows the config of its address",
    ip === server.address || (ip === LOOPBACK && topicIn(fleet, ip) !== undefined) || !hasOwnList,
    describe,
  );
  checkInvariant(
    "a config under the loopback address is run",
    !server.hasProxy ||
      hasConfig ||
      server.hadOwnConfig ||
      server.hadTwoAgents ||
      topicIn(fleet, LOOPBACK) === undefined,
    describe,
  );
}

function checkList(agent: SimAgent, fleet: Fleet): void {
  const { ip = "", topic } = runningOf(agent);
  const { storeIsOlder, failed } = agent.watcher.session?.config.state ?? NO_CONFIG;
  const named = topicIn(fleet, ip);
  const describe = () => `${agent.server.name} as ${ip} runs ${topic}, the store has ${named}`;
  checkInvariant("a refusal is told", (named === "refused") === (failed !== undefined), describe);
  const mayKeep =
    named === "refused" ||
    (named === undefined &&
      storeIsOlder &&
      topic !== undefined &&
      fleet.store.get(`/.logagent/seen${configKey(ip)}`) === undefined);
  checkInvariant("a machine runs the list that the store names", topic === named || mayKeep, describe);
  checkInvariant(
    "a list runs under its own identity",
    agent.tasks.every(({ entry, sender }) => sender.ip === ip && entry.topic.startsWith(`${ip}_`)),
    describe,
  );
}

function checkStatus(agent: SimAgent, fleet: Fleet, rows: readonly AgentReport[]): void {
  const { server } = agent;
  const { ip } = runningOf(agent);
  const row = rows.find(({ id, status }) => id === ip && status?.instance?.host === server.name);
  const flags = row?.status?.flags ?? [];
  const describe = () =>
    `${server.name} at ${server.address} as ${ip}: ${row?.state} ${row?.configState} ${flags}`;
  checkInvariant("its status is up to date", row !== undefined && row.configState !== "waiting", describe);
  const isShared = [...fleet.agents].some((other) => other !== agent && runningOf(other).ip === ip);
  checkInvariant(
    "all who share an identity are told, and nobody else",
    isShared === flags.some((flag) => /^identity-(contested|conflict)$/.test(flag)),
    describe,
  );
  if (server.ip !== "auto" || ip === server.address || ip === LOOPBACK) return;
  const reportsChange = ({ findings }: AgentReport) =>
    findings.some(({ problem }) =>
      problem.includes(`is now ${server.address}. The agent keeps the ID ${ip}`),
    );
  checkInvariant(
    "both addresses show the change",
    [ip, server.address].every((id) => rows.some((one) => one.id === id && reportsChange(one))),
    describe,
  );
}

function topicIn({ store }: Fleet, ip: string): string | undefined {
  const value = store.get(configKey(ip))?.value.toString();
  return value && (/"topic":"(.*?)"/.exec(value)?.[1] ?? "refused");
}

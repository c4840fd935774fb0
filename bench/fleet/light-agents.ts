import { mkdirSync } from "node:fs";
import { hostname } from "node:os";
import { nodeDisk as disk } from "../../base/fs/node-disk.ts";
import { createLogger, type Logger } from "../../base/log/logger.ts";
import { systemRandom as random } from "../../base/random.ts";
import { agentConfigSchema } from "../../conf/agent/config.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { listRules } from "../../logagent/control/config/entry-checks.ts";
import { linuxMachine as machine } from "../../logagent/control/identity/linux-machine.ts";
import { Session } from "../../logagent/control/session.ts";
import type { SessionDeps } from "../../logagent/control/session-deps.ts";
import { buildStatus } from "../../logagent/control/status/build-status.ts";
import { openStoreClient } from "../../logagent/control/store-client.ts";
import { UNKNOWN_BACKLOG } from "../../logagent/inputs/stop-goal.ts";
import type { InputTask } from "../../logagent/inputs/task.ts";
import { NO_COUNTS } from "../../logagent/inputs/task.ts";
import { Supervisor } from "../../logagent/runtime/supervisor.ts";
import { agentConfigOf, type Host, hostsOf } from "../../scripts/demo/fleet/hosts.ts";
import { agentView, taskStatus } from "../../test/unit/logagent/control/status/task-status.ts";
import { clockWithRandomUptime } from "../store/simulated-agent.ts";

/**
 * Like scripts/demo/fleet/simulated-agents.ts, but the agents read no files, because two cores cannot poll the files of
 * thousands. Each has the real client, session, config, supervisor, status and logger, and persists its lease and last
 * good config. It has no sink, checkpoints, folder lock or machine check. Runs until it is killed.
 *   node bench/fleet/light-agents.ts FOLDER ENDPOINT FROM TO
 */
const STARTING_MAX = 20;
const LINE_BYTES = 120;
const NO_CHECKPOINTS = { renewIds: () => undefined, persisted: async () => undefined, failure: undefined };

const [folder = "", endpoint = "", from, to] = process.argv.slice(2);
const root = createLogger({ name: "logagent", level: "info" });
const hosts = hostsOf(folder, Number(to));
for (let at = Number(from); at < hosts.length; at += STARTING_MAX)
  await Promise.all(
    hosts.slice(at, at + STARTING_MAX).map((host) => start(host, root.child({ host: host.ip }))),
  );

/** Resolves once the agent runs its first list. */
async function start(host: Host, log: Logger): Promise<void> {
  const config = agentConfigSchema.parse({ ...agentConfigOf(host, endpoint), allow: ["/var/log/**"] });
  mkdirSync(config.dataDir, { recursive: true });
  const clock = clockWithRandomUptime();
  const nothing = () => undefined;
  const ready = Promise.withResolvers<unknown>();
  const hooks = { onConfig: ready.resolve };
  const supervisor = new Supervisor({ startTask: busyTask, ...hooks, ...config.shutdown, clock, log });
  const view = agentView({
    ip: host.ip,
    instance: { id: random.uint64().toString(16).padStart(16, "0"), host: hostname(), pid: process.pid },
    startedAtMs: clock.wallMs(),
    nowMs: clock.wallMs,
    config: () => session.config.state,
    listRules: () => listRules(config, host),
    tasks: () => supervisor.tasks.map((task) => task.status),
    conditions: () => session.conditions,
  });
  const deps: SessionDeps = {
    config,
    store: openStoreClient(config.store, (state) => session.connectionChanged(state)),
    machine,
    supervisor,
    checkpoints: NO_CHECKPOINTS,
    countsWithoutTask: () => NO_COUNTS,
    buildStatus: () => buildStatus(view),
    disk,
    clock,
    random,
    log,
  };
  const sender = { ip: host.ip, partitionBy: host.ip };
  const session: Session = new Session(sender, deps, { onChange: nothing, onResync: nothing });
  void session.run();
  await ready.promise;
}

/** Pretends to ship one line per millisecond and to lag by one line, so that the status lists it. */
function busyTask(entry: Entry): InputTask {
  const startMs = Date.now();
  return {
    entry,
    get status() {
      const linesAcked = Date.now() - startMs;
      const bytesAcked = linesAcked * LINE_BYTES;
      const stats = { linesAcked, bytesAcked, bytesRead: bytesAcked, bytesBehind: LINE_BYTES };
      return taskStatus({ path: entry.path, topic: entry.topic, ...stats });
    },
    catchUp: () => UNKNOWN_BACKLOG,
    stop: async () => undefined,
  };
}

import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createLogger } from "../../../base/log/logger.ts";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { runAgent } from "../../../logagent/agent.ts";
import { agentConfigOf, hostsOf } from "./hosts.ts";

/**
 * Runs many simulated agents in one process until SIGTERM or SIGINT. Each is a full `logagent run` with its own
 * connection, data folder and file sink. They share the heap, the event loop and stderr, where `host` identifies them.
 *   node scripts/demo/fleet/simulated-agents.ts FOLDER ENDPOINT FROM TO      runs hosts FROM to TO - 1
 */
const START_PAUSE_MS = 10;

const [folder = "", endpoint = "", from, to] = process.argv.slice(2);
const log = createLogger({ name: "logagent", level: "info" });
const stop = new AbortController();
const signals = { stop: stop.signal, force: new AbortController().signal };
setMaxListeners(0, signals.stop, signals.force);
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => stop.abort(new Error(`stopped by ${name}`)));

for (const host of hostsOf(folder, Number(to)).slice(Number(from))) {
  if (stop.signal.aborted) break;
  const config = agentConfigSchema.parse(agentConfigOf(host, endpoint));
  // If an agent fails, the unhandled rejection ends the process.
  void runAgent(config, log.child({ host: host.ip }), signals, { sharesProcess: true });
  // Starting a thousand agents at once would block the event loop for longer than the connect timeout.
  await sleep(START_PAUSE_MS);
}

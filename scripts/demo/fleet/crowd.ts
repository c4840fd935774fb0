import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createLogger } from "../../../base/log/logger.ts";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { runAgent } from "../../../logagent/agent.ts";
import { agentConfigOf, hostsOf } from "./hosts.ts";

/**
 * Many agents in one process, until SIGTERM or SIGINT. Each is the agent of `logagent run`, with a connection, a data folder and a file
 * sink of its own. They share the heap, the event loop, and the log on stderr, where the field `host` tells them apart.
 *   node scripts/demo/fleet/crowd.ts FOLDER ENDPOINT FROM TO      the hosts with the numbers FROM to TO - 1
 */
const START_PAUSE_MS = 10;

const [folder = "", endpoint = "", from, to] = process.argv.slice(2);
const log = createLogger({ name: "logagent", level: "info" });
const stop = new AbortController();
const signals = { stop: stop.signal, hurry: new AbortController().signal };
setMaxListeners(0, signals.stop, signals.hurry);
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => stop.abort(new Error(`stopped by ${name}`)));

for (const host of hostsOf(folder, Number(to)).slice(Number(from))) {
  if (stop.signal.aborted) break;
  const config = agentConfigSchema.parse(agentConfigOf(host, endpoint));
  // An agent that fails ends the process, with its error.
  void runAgent(config, log.child({ host: host.ip }), signals, { sharesProcess: true });
  // A thousand starts in one moment would hold the event loop for longer than a connection may take.
  await sleep(START_PAUSE_MS);
}

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { eventually, freePort, startProcess, temporaryFolder } from "../../support/process.ts";
import type { UserShell } from "./user-shell.ts";

const README = path.resolve(import.meta.dirname, "../../../README.md");
const STEP_TIMEOUT_MS = 60_000;
const ALL_TIMEOUT_MS = 120_000;
/** What to wait for after a command with this prefix, before running the next. */
const WAITS: Readonly<Record<string, string>> = {
  "npx logstore": 'grep -q "ready to serve client requests" "$OUTPUT"',
  "npx logagent run": 'grep -q "agent is ready" "$OUTPUT"',
};

/** Runs the commands under "Use it" verbatim. Checks that a line is shipped and that both daemons stop. */
export async function typeReadmeCommands(shell: UserShell): Promise<void> {
  const typed = commandsOfReadme().split("\n").flatMap(withWait);
  const script = [`trap 'kill $(jobs -p) 2>&-' EXIT`, ...typed, "wait", 'echo "all typed"'].join("\n");
  const logFile = path.join(temporaryFolder("readme"), "output.log");
  const env = { ...shell.env, ...(await onFreePorts()), OUTPUT: logFile };
  await using bash = await startProcess("bash", ["-c", script], { cwd: shell.folder, env, logFile });
  await bash.waitForLine(/^all typed$/, { timeoutMs: ALL_TIMEOUT_MS });
  const output = bash.output();
  assert.match(output, /^a first line$/m);
  assert.match(output, /web1 │ alive/);
  assert.match(output, /applied.*ship the shop/);
  await eventually(
    () => {
      assert.match(bash.output(), /"daemon":"logstore","msg":"stopped"/);
      assert.match(bash.output(), /"msg":"agent stopped"/);
    },
    { timeoutMs: STEP_TIMEOUT_MS },
  );
}

function commandsOfReadme(): string {
  const section = readFileSync(README, "utf8").split("\n## Use it\n")[1] ?? "";
  const blocks = [...section.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, text = ""]) => text);
  const [first, fleet = ""] = ["npx logstore", "npx logctl plan"].map((command) =>
    blocks.find((text) => text.includes(command)),
  );
  assert.ok(first && fleet, "README.md has the commands to type under Use it");
  return `${first}set -e\n${fleet}`;
}

function withWait(line: string): readonly string[] {
  const wait = Object.entries(WAITS).find(([beginning]) => line.startsWith(beginning))?.[1];
  if (wait === undefined) return [line];
  const tries = STEP_TIMEOUT_MS / 100;
  return [line, `for _ in $(seq ${tries}); do ${wait} && break; sleep 0.1; done; ${wait} || exit 1`];
}

/** The commands use the default ports, which other tests or a local store may occupy. */
async function onFreePorts(): Promise<Readonly<Record<string, string>>> {
  const client = `http://127.0.0.1:${await freePort()}`;
  return {
    ETCD_LISTEN_CLIENT_URLS: client,
    ETCD_ADVERTISE_CLIENT_URLS: client,
    ETCD_LISTEN_PEER_URLS: "http://127.0.0.1:0",
    ETCDCTL_ENDPOINTS: client,
    LOGAGENT_STORE_ENDPOINTS: client,
    LOGAGENT_HTTP: `127.0.0.1:${await freePort()}`,
  };
}

import assert from "node:assert/strict";
import { appendFileSync, existsSync, statSync, truncateSync } from "node:fs";
import { AGENT_IP, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

export const PATIENT = { timeoutMs: 90_000 };
export const HOST = `--host=${AGENT_IP}`;
/** At this rate, a backlog outlasts the test. */
export const SLOW = { rateLimit: { linesPerSecond: 20 } };
export const BACKLOG = `${"x".repeat(99)}\n`.repeat(20_000);

/** A store, and one agent that has no keys of its own, as in an autoscaling group. */
export async function startHost() {
  const stack = new AsyncDisposableStack();
  const { endpoint } = stack.use(await startLogstore());
  const out = temporaryFolder("out");
  const agent = stack.use(
    await startAgent({
      endpoint,
      sink: { type: "file", path: out },
      more: { groups: ["web"], shutdown: { drainMs: 3_000 } },
    }),
  );
  const exits = async (expected: number, ...args: string[]) => {
    const { code, stdout, stderr } = await logctl(args, { endpoint, signal: AbortSignal.timeout(120_000) });
    assert.equal(code, expected, stdout + stderr);
    return String(stdout);
  };
  const json = async (code: number, ...args: string[]) =>
    JSON.parse(await exits(code, ...args, "-w", "json"));
  const entry = (name: string, more = {}) => ({ path: `${agent.logs}/${name}.log`, topic: name, ...more });
  const put = (...entries: object[]) =>
    exits(0, "put", "/logagent/groups/web/collect_config", JSON.stringify(entries));
  /** Returns when the first of the lines has arrived. */
  const write = async (name: string, text: string) => {
    const size = () => (existsSync(`${out}/${name}.log`) ? statSync(`${out}/${name}.log`).size : 0);
    const before = size();
    appendFileSync(entry(name).path, text);
    await eventually(() => assert.ok(size() > before), PATIENT);
  };
  const lose = async (name: string) => {
    await write(name, BACKLOG);
    truncateSync(entry(name).path);
    return await json(5, "watermark", `--topic=${name}`, "--wait=90s");
  };
  return { agent, exits, json, entry, put, write, lose, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

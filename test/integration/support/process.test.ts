import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import path from "node:path";
import { test } from "node:test";
import {
  eventually,
  freePort,
  isRunning,
  run,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";

const node = process.execPath;
const support = path.join(import.meta.dirname, "../../support");

test("run() passes stdin, and returns the exit code and output", async () => {
  const script = "process.stdin.pipe(process.stdout); console.error('told'); process.exitCode = 3";
  assert.deepEqual(await run(node, ["-e", script], { stdin: "asked" }), {
    code: 3,
    stdout: "asked",
    stderr: "told\n",
  });
});

test("run() kills a process on timeout, and shows its output", async () => {
  // On a busy machine, Node can take longer to start than this timeout.
  const script = "echo begun; exec sleep 60";
  await assert.rejects(run("sh", ["-c", script], { timeoutMs: 3000 }), /not done in 3000 ms.*\nbegun/);
});

test("startProcess() waits for the ready line, and stop() returns the exit status", async () => {
  const script =
    "process.on('SIGTERM', () => process.exit(7)); setTimeout(() => console.log('now ready'), 50); setInterval(() => {}, 1000)";
  const child = await startProcess(node, ["-e", script], { readyLine: /ready$/ });
  assert.equal(child.output(), "now ready\n");
  assert.deepEqual(await child.stop(), { code: 7, signal: null });
  assert.deepEqual(await child.stop(), { code: 7, signal: null });
});

test("startProcess() shows the output of a process that exits before it is ready", async () => {
  const script = "console.error('port in use'); process.exit(1)";
  await assert.rejects(
    startProcess(node, ["-e", script], { readyLine: "ready" }),
    /it ended without .*\n.*port in use/s,
  );
});

test("stop() kills a process that ignores SIGTERM", async () => {
  const script = "process.on('SIGTERM', () => {}); console.log('ready'); setInterval(() => {}, 1000)";
  const child = await startProcess(node, ["-e", script], { readyLine: "ready" });
  assert.deepEqual(await child.stop({ timeoutMs: 100 }), { code: null, signal: "SIGKILL" });
});

test("startProcess() kills its process when its signal is aborted", async () => {
  const controller = new AbortController();
  const child = await startProcess("sleep", ["60"], { signal: controller.signal });
  controller.abort();
  assert.deepEqual(await child.exited, { code: null, signal: "SIGKILL" });
});

for (const end of ["process.kill(process.pid, 'SIGKILL')", "process.exit(0)", "throw new Error('x')", "0"]) {
  test(`a child dies with its test process when that ends by ${end}`, async () => {
    const script = `
      const { startProcess, temporaryFolder } = await import(${JSON.stringify(path.join(support, "process.ts"))});
      const child = await startProcess("sleep", ["60"]);
      console.log(JSON.stringify({ pid: child.pid, folder: temporaryFolder() }));
      ${end};
    `;
    // A killed process cannot remove its temporary folders, so put them inside ours.
    const env = { TMPDIR: temporaryFolder() };
    const { stdout } = await run(node, ["--input-type=module", "-e", script], { env });
    const { pid, folder } = JSON.parse(stdout);
    await eventually(() => assert.equal(isRunning(pid), false));
    if (!end.includes("SIGKILL")) assert.equal(existsSync(folder), false);
  });
}

test("freePort() returns a usable port outside the ephemeral range", async () => {
  const port = await freePort();
  assert.ok(port >= 10_000 && port < 49_152, `${port}`);
  const server = createServer();
  await new Promise<void>((resolve, reject) =>
    server.once("error", reject).listen(port, "127.0.0.1", resolve),
  );
  await new Promise((resolve) => server.close(resolve));
});

test("eventually() throws the assertion's last error on timeout", async () => {
  let calls = 0;
  assert.equal(await eventually(() => (calls++ < 3 ? assert.fail("not yet") : calls)), 4);
  await assert.rejects(
    eventually(() => assert.fail("never"), { timeoutMs: 20, intervalMs: 1 }),
    /never/,
  );
  assert.ok(existsSync(temporaryFolder()));
});

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { before, test } from "node:test";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { compose, read, type Service } from "../deploy/deployed-files.ts";
import { assertConfined, BROKER, type Harness, STOPPED, succeeds } from "./checks.ts";
import { type Container, LONG_WAIT, runContainer, startContainer } from "./container.ts";
import { Docker } from "./docker.ts";

export function testImage(harness: () => Harness): void {
  let docker: Docker;
  const specOf = (name: string, service: Partial<Service>) => docker.specOf(name, service);
  before(() => {
    docker = new Docker(harness());
  });

  test("keeps the UID and GID of earlier images, and that user owns only the two volumes", async () => {
    const script =
      "id; stat -c '%u:%g %a' /var/lib/logagent /var/lib/logstore; touch /usr/local/bin/x /etc/logagent/x";
    const { stdout, stderr } = await runContainer(specOf("shell", { command: ["sh", "-c", script] }));
    assert.equal(
      stdout,
      "uid=999(logagent) gid=999(logagent) groups=999(logagent)\n999:999 700\n999:999 700\n",
    );
    assert.equal(stderr.match(/Permission denied/g)?.length, 2, stderr);
  });

  test("has a store that serves the console", async () => {
    const command = [
      "logstore",
      "--data-dir=/var/lib/logstore",
      "--listen-console-urls=http://127.0.0.1:2382",
    ];
    const store = await startContainer(specOf("console", { command }));
    await eventually(() => assert.match(store.output(), /ready to serve/), LONG_WAIT);
    const script = "fetch('http://127.0.0.1:2382/page.js').then((answer) => process.exit(answer.ok ? 0 : 1))";
    await succeeds(store, ["node", "-e", script]);
    assert.deepEqual(await store.end("SIGTERM"), STOPPED);
  });

  test("is built by docker-compose.yml and never pulled", () => {
    const services = Object.values(compose.services).filter(({ image }) => image === "logagent");
    assert.equal(services.filter(({ build }) => build !== undefined).length, 1);
    for (const service of services) assert.equal("pull_policy" in service && service.pull_policy, "never");
  });

  test("runs the services of docker-compose.yml: each is healthy, and the writer's lines arrive", async () => {
    const services = Object.entries(compose.services).filter(([, { image }]) => image === "logagent");
    const running = new Map<string, Container>();
    for (const [name, service] of services) running.set(name, await startContainer(specOf(name, service)));
    const inside = (name: string) => running.get(name) ?? assert.fail(name);
    await eventually(() => assert.match(inside("store1").output(), /ready to serve/), LONG_WAIT);
    const [, list = ""] = /collect_config '(.*)'/.exec(read("docker-compose.yml")) ?? [];
    await succeeds(inside("store1"), ["logctl", "put", "/logagent/demo/collect_config", list]);
    const until = (records: readonly unknown[]) => records.length > 0;
    const [first] = await eventually(
      () => consumeAll({ brokers: [BROKER], topic: "demo", until }),
      LONG_WAIT,
    );
    assert.match(String(first?.value), / line 1$/);
    for (const [name, { healthcheck }] of services)
      await eventually(() => succeeds(inside(name), healthcheck.test.slice(1)), LONG_WAIT);
    assertConfined(inside("agent"), 999);
    assertConfined(inside("store1"), 999);
    for (const name of ["writer", "agent"]) {
      // Check for the handler first. PID 1 ignores SIGTERM without one, and the wait would never end.
      assert.ok(catchesSigterm(inside(name)), `${name} ignores docker compose stop`);
      assert.deepEqual(await inside(name).end("SIGTERM"), STOPPED);
      running.delete(name);
    }
    for (const container of running.values()) await container.end("SIGKILL");
  });
}

function catchesSigterm({ pid }: Container): boolean {
  const [, mask] = /^SigCgt:\t(\w+)$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8")) ?? [];
  return ((BigInt(`0x${mask}`) >> BigInt(constants.signals.SIGTERM - 1)) & 1n) === 1n;
}

/** Runs the documented `docker run` command with podman. Each test builds on the previous one. */
import assert from "node:assert/strict";
import { hostname } from "node:os";
import { after, before, test } from "node:test";
import { INSTALL, namedBlocks } from "../install/packages/doc-blocks.ts";
import { eventually } from "../support/process.ts";
import { BROKER, NODE_IP, NODE_SCRIPT, replaced, shell, succeed, Topic, WAIT } from "./node.ts";

const STORE = `${NODE_IP}:2379`;
const LOG = "/var/log/app.log";
/** The mode and group that rsyslog uses on Debian. */
const CREATE_LOG = `install -m 640 -g adm /dev/null ${LOG}`;
/** node.sh has run the build. Containers use the node's network, because podman's bridge needs iptables. */
const DOCKER = `docker() {
  case $1 in
    build) ;;
    run) "$0" podman run --network host "\${@:2}" ;;
    *) "$0" podman "$@" ;;
  esac
}`;

export function testPodman(): void {
  const topic = new Topic();
  const written: string[] = [];
  const type = (script: string) => succeed("bash", ["-ec", `${DOCKER}\n${script}`, NODE_SCRIPT]);
  const block = (broker: string) =>
    replaced(namedBlocks(INSTALL, "Docker", ["run"]).run, {
      "10.0.1.10:2379": STORE,
      "10.0.2.10:9092": broker,
    });
  const write = (line: string) => {
    written.push(line);
    return shell(`echo '${line}' >>${LOG}`);
  };
  const allArrive = () =>
    eventually(() => {
      assert.deepEqual(
        topic.records.map(({ ip, host, line }) => [ip, host, line]),
        written.map((line) => [hostname(), hostname(), line]),
      );
    }, WAIT);

  before(async () => {
    await topic.open("machine");
    await shell(CREATE_LOG);
    await type(`docker run --detach --name store logagent logstore --data-dir /var/lib/logstore \
      --listen-client-urls http://${STORE} --advertise-client-urls http://${STORE}`);
    const entries = JSON.stringify([{ path: LOG, topic: "machine", format: "json" }]);
    const put = `docker exec store logctl --endpoints ${STORE} put /logagent/groups/all/collect_config '${entries}'`;
    await eventually(() => type(put), WAIT);
  });
  after(async () => {
    topic.close();
    await type("docker rm --all --force --volumes; docker volume rm --all");
  });

  test("ships a log that only group adm can read, under the machine's host name", async () => {
    await write("first");
    await type(block(BROKER));
    await allArrive();
    const status = await type("docker exec logagent cat /proc/1/status");
    for (const field of [/^Uid:\t999\t/m, /^CapBnd:\t0+$/m, /^NoNewPrivs:\t1$/m]) assert.match(status, field);
  });

  test("the agent's commands find its config without a flag", async () => {
    assert.match(await type(`docker exec logagent logagent explain ${LOG}`), /topic:? +"?machine/);
  });

  test("the volume preserves checkpoints across a container with a wrong broker, and across a rotation", async () => {
    await type("docker stop logagent; docker rm logagent");
    await write("while the broker is wrong");
    await type(block(`${NODE_IP}:1`));
    await eventually(async () => assert.match(await type("docker logs logagent 2>&1"), /ECONNREFUSED/), WAIT);
    await type("docker stop logagent; docker rm logagent");
    await shell(`mv ${LOG} ${LOG}.1; ${CREATE_LOG}`);
    await write("in the new file");
    await type(block(BROKER));
    await allArrive();
  });
}

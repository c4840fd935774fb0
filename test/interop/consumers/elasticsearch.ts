import assert from "node:assert/strict";
import { cpSync, globSync, writeFileSync } from "node:fs";
import path from "node:path";
import { cancelKillOnExit, killOnExit } from "../../../scripts/demo/reaper.ts";
import { ensureMavenArchives } from "../../support/deps/language-packages.js";
import { run, startProcess, temporaryFolder } from "../../support/process.ts";
import { here } from "./programs.ts";

const START_MS = 300_000;
const NOBODY = 65_534;
/** This build has no module that downloads GeoIP data. */
const SETTINGS = {
  "discovery.type": "single-node",
  "network.host": "127.0.0.1",
  "transport.port": 0,
  "xpack.security.enabled": false,
  "telemetry.metrics.enabled": false,
  "telemetry.tracing.enabled": false,
  "cluster.routing.allocation.disk.threshold_enabled": false,
};

/** Starts an empty node from a copy of the distribution, because Elasticsearch writes to its home folder. */
export async function startElasticsearch(port: number): Promise<AsyncDisposable> {
  const [files] = globSync(path.join(await ensureMavenArchives(here("elasticsearch")), "elasticsearch-*"));
  const home = temporaryFolder("elasticsearch");
  cpSync(files ?? assert.fail("The archive has no folder elasticsearch-*"), home, { recursive: true });
  writeFileSync(
    path.join(home, "config/elasticsearch.yml"),
    JSON.stringify({ ...SETTINGS, "http.port": port }),
  );
  const launcher = await startProcess("env", [...(await withoutRoot(home)), "bash", "bin/elasticsearch"], {
    cwd: home,
    env: {
      ES_JAVA_HOME: await javaHome(),
      ES_JAVA_OPTS: "-Xms768m -Xmx768m -XX:TieredStopAtLevel=1",
      ES_PATH_CONF: undefined,
      ES_TMPDIR: path.join(home, "logs"),
    },
  });
  // The server is a child of the launcher, and must not outlive the test either.
  const pid = Number((await launcher.waitForLine("pid[", { timeoutMs: START_MS })).match(/pid\[(\d+)/)?.[1]);
  killOnExit(pid);
  await launcher.waitForLine("] started", { timeoutMs: START_MS });
  return {
    [Symbol.asyncDispose]: async () => {
      if ((await launcher.stop()).signal !== "SIGKILL") cancelKillOnExit(pid);
    },
  };
}

/** Elasticsearch refuses to run as root. As root, gives `home` to `nobody` and returns a setpriv command prefix. */
async function withoutRoot(home: string): Promise<string[]> {
  if (process.getuid?.() !== 0) return [];
  const { code, stderr } = await run("chown", ["-R", `${NOBODY}`, home]);
  assert.equal(code, 0, stderr);
  return ["setpriv", `--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
}

async function javaHome(): Promise<string> {
  const { stderr } = await run("java", ["-XshowSettings:properties", "-version"]);
  return stderr.match(/java\.home = (.*)/)?.[1] ?? assert.fail(`Java does not name its folder:\n${stderr}`);
}

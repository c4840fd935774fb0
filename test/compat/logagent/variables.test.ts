import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { suite, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { eventually, spawnBin, temporaryFolder } from "../../support/process.ts";

const { signal } = new AbortController();
const folder = temporaryFolder("variables");
const topic = (name: string) => readFile(path.join(folder, "out", `${name}.log`), "utf8").catch(() => "");

suite("logagent run with variables", () => {
  test("expands them from its environment, and ships from the new path when a value changes", async () => {
    const etcd = await startEtcd();
    const client = StoreClient.create({ endpoints: [etcd.endpoint] });
    const configFile = path.join(folder, "agent.yaml");
    const start = (env: string) =>
      spawnBin("logagent", ["run", "--config", configFile], {
        readyLine: "agent is ready",
        env: { LOGAGENT_VARIABLES: `env=${env}` },
      });
    try {
      const text = [
        "ip: e2e-variables",
        `store: { endpoints: ["${etcd.endpoint}"] }`,
        `sink: { type: file, path: ${path.join(folder, "out")} }`,
        `dataDir: ${path.join(folder, "data")}`,
        `allow: ["${folder}/logs/**"]`,
        "http: off",
      ];
      await writeFile(configFile, text.join("\n"));
      for (const env of ["prod", "test"]) {
        await mkdir(path.join(folder, "logs", env), { recursive: true });
        await writeFile(path.join(folder, "logs", env, "a.log"), `from ${env}\n`);
      }
      const entry = { path: `${folder}/logs/$\{env}/*.log`, topic: "${env}-${ip}" };
      await client.put("/logagent/e2e-variables/collect_config", JSON.stringify([entry]), { signal });
      for (const env of ["prod", "test", "prod"]) {
        const agent = await start(env);
        await eventually(async () => assert.equal(await topic(`${env}-e2e-variables`), `from ${env}\n`));
        await agent.stop();
      }
    } finally {
      client.close();
      await etcd.stop();
    }
  });
});

import assert from "node:assert/strict";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";

/** A directory with logs, an agent config, and the output of the file sink. */
export function host() {
  const folder = temporaryFolder("standalone");
  const at = (name: string) => path.join(folder, name);
  const args = ["--config", at("agent.yaml")];
  const shipped = (topic: string) =>
    existsSync(at(`out/${topic}.log`)) ? readFileSync(at(`out/${topic}.log`), "utf8") : "";
  return {
    at,
    shipped,
    configure(options: object) {
      const common = { sink: { type: "file", path: "out" }, dataDir: "data", allow: ["*.log"], http: "off" };
      writeFileSync(at("agent.yaml"), JSON.stringify({ ...common, ...options }));
    },
    /** Replaces the file, as editors do. */
    save(content: string | Buffer) {
      writeFileSync(at("new"), content);
      renameSync(at("new"), at("collect.json"));
    },
    start: () => spawnBin("logagent", ["run", ...args], { readyLine: "agent is ready" }),
    command: (...words: string[]) => runBin("logagent", [...words, ...args]),
    expect: (topic: string, text: string) => eventually(() => assert.equal(shipped(topic), text)),
  };
}

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, globSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import type { KafkaServer } from "../../../support/kafka/broker.ts";
import { namedBlocks, PACKAGES_PAGE } from "../doc-blocks.ts";
import { differences, fileTree, USERS } from "../file-tree.ts";
import { download, packagesFolder } from "../packages.ts";
import { restarts, startAsDocumented, startLoad } from "../shipping.ts";
import { HOME, System } from "../system.ts";

/** Installs the agent with npm, which has no maintainer scripts. The store comes from its deb package. */
export function npm(kafka: KafkaServer): void {
  test("npm: the agent ships, resumes after an update and a switch to the deb, and removal leaves only the user", async () => {
    const manual = namedBlocks(PACKAGES_PAGE, "npm", ["install", "update", "remove", "purge"]);
    await using system = await System.create();
    await installNode(system);
    await system.boot();
    download(system, "new", "deb");
    await system.sh("dpkg --install logstore_*.deb && systemctl enable --now logstore");
    const before = await fileTree(system);
    await system.sh(manual.install);
    await startAsDocumented(system, kafka);
    using log = await startLoad(system, kafka);
    await restarts(system, ["logagent"], () => system.sh(manual.update));
    assert.equal(await system.show("logagent", "Type"), "notify");
    await log.flows();

    await system.sh(manual.remove);
    await system.sh("dpkg --force-confold --install logagent_*.deb && systemctl enable --now logagent");
    const { lost, twice } = await log.account();
    assert.deepEqual({ lost, twice }, { lost: 0, twice: 0 });

    await system.sh(`dpkg --purge logagent\n${manual.install.replace(/^useradd.*\n/m, "")}`);
    await system.sh(`systemctl enable --now logagent\n${manual.remove}${manual.purge}`);
    const left = differences({ before, after: await fileTree(system) });
    assert.deepEqual(
      left.filter((file) => !file.startsWith("/var/lib/logstore/")),
      USERS,
    );
  });
}

/** Installs the current Node and this machine's npm at the paths that Node's own tarball uses. */
async function installNode(system: System): Promise<void> {
  const folder = packagesFolder("npm");
  cpSync(process.execPath, system.at("/usr/local/bin/node"));
  cpSync(path.join(folder, "npm"), system.at("/usr/local/lib/node_modules/npm"), { recursive: true });
  cpSync(path.join(folder, "cache"), system.at(`${HOME}/.npm`), { recursive: true });
  for (const file of globSync("*.tgz", { cwd: folder }))
    cpSync(path.join(folder, file), system.at(`${HOME}/${file}`));
  const registry = execFileSync("npm", ["config", "get", "registry"], { encoding: "utf8" });
  system.write(`${HOME}/.npmrc`, `offline=true\nregistry=${registry}`);
  await system.sh("ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm");
}

import { writeFileSync } from "node:fs";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { librariesIn, unpackPackages } from "../../support/deps/debian-packages.js";
import { type RunningProcess, startProcess, temporaryFolder } from "../../support/process.ts";

const NAME = "syslog-daemons";
const RECIPE = path.join(import.meta.dirname, "../../support/deps/recipes", NAME);

/** Starts Debian's rsyslog. It reads the lines of `input` and routes them by `rules`. */
export async function startRsyslog({
  input,
  rules,
}: {
  readonly input: string;
  readonly rules: string;
}): Promise<RunningProcess> {
  const { root, libraries, env, folder, config } = await prepare();
  const reading = `module(load="imfile")\ninput(type="imfile" file="${input}" tag="shop:" severity="err")`;
  writeFileSync(config, `global(workDirectory="${folder}")\n${reading}\n${rules}\n`);
  const modules = libraries.map((library) => `${library}/rsyslog`).join(":");
  return startProcess(
    `${root}/usr/sbin/rsyslogd`,
    ["-n", "-f", config, "-i", `${folder}/pid`, "-M", modules],
    { env },
  );
}

/** Debian's syslog-ng. It sends the lines of `input` to the driver `destination`. */
export async function startSyslogNg({
  input,
  destination,
}: {
  readonly input: string;
  readonly destination: string;
}): Promise<RunningProcess> {
  const { root, env, folder, config } = await prepare();
  const source = `file("${input}" flags(no-parse) program-override("shop") default-priority(err))`;
  writeFileSync(
    config,
    `@version: 3.38\nlog { source { ${source}; }; destination { ${destination}; }; flags(flow-control); };\n`,
  );
  const files = ["-f", config, "-R", `${folder}/persist`, "-p", `${folder}/pid`, "-c", `${folder}/control`];
  return startProcess(
    `${root}/usr/sbin/syslog-ng`,
    ["-F", "--no-caps", ...files, `--module-path=${root}/usr/lib/syslog-ng/3.38`],
    { env },
  );
}

async function prepare() {
  const root = await ensureDependency(NAME, RECIPE, (target) => unpackPackages(NAME, RECIPE, target));
  const libraries = await librariesIn(root);
  const folder = temporaryFolder("daemon");
  const env = { LD_LIBRARY_PATH: [...libraries, `${root}/usr/lib/syslog-ng`].join(":") };
  return { root, libraries, env, folder, config: path.join(folder, "config") };
}

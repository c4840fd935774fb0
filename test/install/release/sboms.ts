/** Compares each SBOM, as Syft reads it, with the unpacked files that it describes. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { packageVersion } from "../../../base/version.ts";
import { root } from "../../../scripts/build/dependency-cache.js";
import { ARCHES, PROGRAM_NAMES } from "../../../scripts/package/programs.ts";
import { temporaryFolder } from "../../support/process.ts";
import { privatePodman, sh, shWithArm64 } from "./shell.ts";

/** A string in each library's code. The agent and the store bundle different libraries, and neither has the last. */
const MARKERS = {
  kafkajs: "KafkaJSNumberOfRetriesExceeded",
  lmdb: "Can not read from a closed database",
  uplot: "u-legend",
  zod: "$ZodCheckLessThan",
  "fast-check": "Property failed after",
};

export function testSboms(release: string): void {
  const version = packageVersion();
  const listedIn = (stem: string) => syft(`convert '${release}/${stem}.cdx.json'`);

  for (const arch of ARCHES) {
    for (const name of PROGRAM_NAMES)
      test(`${name} for ${arch}: lists its Node.js, its addons and its bundled libraries`, async () => {
        const stem = `${name}-${version}-linux-${arch}`;
        const cwd = temporaryFolder("tarball");
        await sh(`tar -xf '${release}'/${stem}.tar.* --strip-components=1`, { cwd });
        await sh(`cmp lib/${name}/sbom.cdx.json '${release}/${stem}.cdx.json'`, { cwd });
        const listed = await listedIn(stem);

        const node = await syft(`scan file:${cwd}/lib/${name}/node`);
        assert.equal(
          node.filter((entry) => entry.startsWith("node ") && listed.includes(entry)).length,
          1,
          `${node}`,
        );

        const addons = listed.filter((entry) => entry.includes(`-linux-${arch}`));
        const files = globSync(`lib/${name}/*.node`, { cwd }).map((file) => path.basename(file, ".node"));
        assert.equal(addons.length, files.length);
        for (const file of files)
          assert.ok(
            addons.some((entry) => entry.includes(`/${file}-`)),
            file,
          );

        const code = textOf(`${cwd}/lib/${name}/*.bundle`);
        for (const [library, marker] of Object.entries(MARKERS))
          assert.equal(listed.includes(installed(`node_modules/${library}`)), code.includes(marker), library);
      });

    test(`the image for ${arch}: lists its Debian packages and the contents of both programs`, async () => {
      const debian = await shWithArm64(`${privatePodman()}
        podman load --quiet --input '${release}/logagent-${version}-image-${arch}.tar' >&2
        dpkg-query --admindir "$(podman image mount localhost/logagent:${version}-${arch})/var/lib/dpkg" \
          --show --showformat '\${Package} \${Version}\\n'`);
      const programs = await Promise.all(
        PROGRAM_NAMES.map((name) => listedIn(`${name}-${version}-linux-${arch}`)),
      );
      assert.deepEqual(
        new Set(await listedIn(`logagent-${version}-image-${arch}`)),
        new Set([...debian.split("\n"), ...programs.flat()]),
      );
    });
  }

  test("the npm package: lists its node_modules and the libraries in its bundles", async () => {
    const cwd = temporaryFolder("npm");
    await sh(`tar -xf '${release}/logagent-${version}.tgz' --strip-components=1`, { cwd });
    const scanned = await syft(
      `scan dir:${cwd}/node_modules --override-default-catalogers javascript-package-cataloger --exclude '**/test/fixtures'`,
    );
    // The console's libraries are only in the bundles.
    assert.ok(textOf(`${cwd}/dist/**/*.cjs`).includes(MARKERS.uplot));
    const folders = ["node_modules/preact", "node_modules/uplot"];
    assert.deepEqual(
      new Set(await listedIn(`logagent-${version}-npm`)),
      new Set([`logagent ${version}`, ...scanned, ...folders.map(installed)]),
    );
  });
}

/** Returns "NAME VERSION" for each package in Syft's result. */
async function syft(args: string): Promise<string[]> {
  const output = await sh(`syft ${args} --output syft-json`, { env: { SYFT_CHECK_FOR_APP_UPDATE: "false" } });
  const artifacts: { name: string; version: string }[] = JSON.parse(output).artifacts;
  return artifacts.map(({ name, version }) => `${name} ${version}`);
}

/** Returns "NAME VERSION" for a package in this clone. */
function installed(folder: string): string {
  const { name, version } = JSON.parse(readFileSync(path.join(root, folder, "package.json"), "utf8"));
  return `${name} ${version}`;
}

function textOf(pattern: string): string {
  return globSync(pattern)
    .map((file) => readFileSync(file, "utf8"))
    .join("\n");
}

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { packageVersion } from "../../../base/version.ts";
import { ARCHES, FORMATS } from "../../../scripts/package/programs.ts";
import { type KafkaServer, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { temporaryFolder } from "../../support/process.ts";
import { DPKG, RPM } from "../packages/package-managers.ts";
import { startAsDocumented } from "../packages/shipping.ts";
import { HOME } from "../packages/system.ts";
import { ensureBaseRoot } from "./base-root.ts";
import { privatePodman, sh, shWithArm64 } from "./shell.ts";

const X64_INSTALLS = {
  deb: { files: "*_amd64.deb", script: DPKG.manual.install },
  rpm: {
    files: "*.x86_64.rpm logagent-key.asc",
    script: "rpm --import logagent-key.asc; rpm --define '_pkgverify_level all' --install *.rpm",
  },
  tar: {
    files: "*-linux-x64.tar.*",
    script: "for name in logagent logstore; do tar -xf $name-*; ./$name-*/install; done",
  },
};

/** Scripts that install from the release's folder into $ROOT. The maintainer scripts run there, under qemu. */
const ARM64_INSTALLS = {
  deb: "cp *_arm64.deb $ROOT/tmp; chroot $ROOT sh -c 'dpkg --install /tmp/*.deb'",
  // rpm cannot see what Debian has installed.
  rpm: "rpm --root $ROOT --ignorearch --nodeps --install *.aarch64.rpm",
  tar: `for name in logagent logstore; do
    tar -xf $name-*-linux-arm64.tar.* -C $ROOT/tmp
    chroot $ROOT sh -c "/tmp/$name-*/install"
  done`,
};

export function testInstalls(
  { release, npmPrefix }: { readonly release: string; readonly npmPrefix: string },
  kafka: KafkaServer,
): void {
  const version = packageVersion();
  const brokers = kafka.brokers.join();
  /** Returns the lines that `ship` sends to a new topic. */
  const shipped = async (ship: (topic: string) => Promise<unknown>): Promise<string[]> => {
    const topic = uniqueTopic("release");
    await kafka.createTopic(topic);
    await ship(topic);
    return (await consumeAll({ brokers: kafka.brokers, topic })).map(({ value }) => value.toString());
  };
  const runOnce = (topic: string) => `run --once --path "$PWD/app.log" --topic ${topic} --brokers ${brokers}`;

  for (const format of FORMATS) {
    test(`${format} for x64 ships a line on a booted system`, async () => {
      const { files, script } = X64_INSTALLS[format];
      await using system = await (format === "rpm" ? RPM : DPKG).createSystem();
      await sh(`cp ${files} ${system.at(HOME)}`, { cwd: release });
      await system.boot();
      await system.sh(script);
      await startAsDocumented(system, kafka);
    });

    test(`${format} for arm64 loads its addons and ships a line under qemu-user`, async () => {
      const ROOT = temporaryFolder("arm64");
      await sh(`tar -xf '${await ensureBaseRoot("arm64")}' -C ${ROOT}`);
      const lines = await shipped((topic) => {
        const script = `mount --mkdir --rbind /dev $ROOT/dev
          mount -t proc none $ROOT/proc
          ${ARM64_INSTALLS[format]}
          cp '${import.meta.dirname}/ship-line.sh' $ROOT/tmp
          chroot $ROOT bash /tmp/ship-line.sh ${brokers} ${topic}`;
        const env = { ROOT, PATH: "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", TMPDIR: undefined };
        return shWithArm64(script, { cwd: release, env });
      });
      assert.deepEqual(lines, ["arm64"]);
    });
  }

  for (const arch of ARCHES)
    test(`the image for ${arch} loads, and ships a line as its user`, async () => {
      const cwd = temporaryFolder("image");
      const lines = await shipped((topic) => {
        // Unlike `podman run`, a RUN step needs no container runtime.
        const steps = [
          `FROM localhost/logagent:${version}-${arch}`,
          `RUN cd /tmp && echo $(node -p process.arch) $(id -u) >app.log && logagent ${runOnce(topic)} --data-dir /var/lib/logagent`,
        ];
        writeFileSync(path.join(cwd, "Dockerfile"), steps.join("\n"));
        const script = `${privatePodman()}
          podman load --quiet --input '${release}/logagent-${version}-image-${arch}.tar'
          test "$(podman image inspect --format '{{.Architecture}}' localhost/logagent:${version}-${arch})" = ${arch.replace("x64", "amd64")}
          podman build --pull=never --isolation chroot --network host --arch ${arch.replace("x64", "amd64")} .`;
        return shWithArm64(script, { cwd });
      });
      assert.deepEqual(lines, [`${arch} 999`]);
    });

  test("the npm package ships a line", async () => {
    const command = `'${process.execPath}' ${npmPrefix}/bin/logagent`;
    const lines = await shipped((topic) =>
      sh(`echo npm >app.log; ${command} ${runOnce(topic)} --data-dir ${temporaryFolder("data")}`, {
        cwd: temporaryFolder("logs"),
      }),
    );
    assert.deepEqual(lines, ["npm"]);
  });

  test("the chart deploys the release's version", async () => {
    const values = "--set image.repository=example.com/logagent --set 'kafka.brokers={kafka:9092}'";
    const manifests = await sh(`helm template logagent ./helm-logagent-${version}.tgz ${values}`, {
      cwd: release,
    });
    assert.deepEqual(
      new Set(manifests.match(/example\.com\/logagent:[\w.-]+/g)),
      new Set([`example.com/logagent:${version}`]),
    );
  });
}

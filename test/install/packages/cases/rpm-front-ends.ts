import assert from "node:assert/strict";
import { test } from "node:test";
import { packageVersion } from "../../../../base/version.ts";
import { BUILD_BASE, RPM_MANUAL } from "../package-managers.ts";
import { download } from "../packages.ts";
import { BOTH, restarts } from "../shipping.ts";
import { System } from "../system.ts";

const REPOSITORY_FILES = {
  dnf: "/etc/yum.repos.d/base.repo",
  zypper: "/etc/zypp/repos.d/base.repo",
} as const;
const REPOSITORY = "[base]\nname=base\nbaseurl=file:///srv/base\nenabled=1\ngpgcheck=0\n";

/** Our packages' dependencies are not installed. They are in a local repository. */
export function rpmFrontEnds(): void {
  for (const tool of ["dnf", "zypper"] as const)
    test(`${tool} fetches missing dependencies, installs and updates`, async () => {
      await using system = await System.create();
      // Debian's rpm has its database in the home folder.
      system.write("/etc/rpm/macros", "%_dbpath /var/lib/rpm\n");
      system.write(REPOSITORY_FILES[tool], REPOSITORY);
      await system.sh(`${BUILD_BASE}mv RPMS /srv/base\ncreaterepo_c /srv/base`);
      await system.boot();
      download(system, "old", "rpm");
      assert.match((await system.try(RPM_MANUAL.install)).stderr, /useradd is needed by logagent/);
      await system.sh(RPM_MANUAL[tool]);
      const installed = () => system.sh("rpm --query --all --queryformat '%{NAME}\\n' | sort");
      assert.equal(await installed(), "base\nlogagent\nlogstore");
      await system.sh("systemctl enable --now logagent logstore");
      download(system, "new", "rpm");
      await restarts(system, BOTH, () => system.sh(RPM_MANUAL[tool]));
      assert.equal(await system.sh("logagent --version"), packageVersion());
      await system.sh(RPM_MANUAL.remove);
      assert.equal(await installed(), "base");
    });
}

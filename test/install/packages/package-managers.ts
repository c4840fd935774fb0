import { INSTALL, namedBlocks } from "./manual.ts";
import { System } from "./system.ts";

export const DEBIAN_MANUAL = namedBlocks(INSTALL, "Debian and Ubuntu", [
  "install",
  "update",
  "back",
  "restoreConfig",
  "remove",
  "purge",
]);
export const RPM_MANUAL = namedBlocks(INSTALL, "RHEL, Fedora and SUSE", [
  "install",
  "dnf",
  "zypper",
  "update",
  "back",
  "remove",
  "purge",
]);

export interface PackageManager {
  readonly ending: "deb" | "rpm";
  /** What the manual says to type. */
  readonly manual: Readonly<Record<"install" | "update" | "back" | "remove" | "purge", string>>;
  /** Removes one package, and all that the manager can remove of it. */
  readonly drop: string;
  /** What stays after `remove` beside the users and the data, if agent.yaml was edited and the units were enabled. */
  readonly leftByRemove: readonly string[];
  createSystem(): Promise<System>;
}

export const DPKG: PackageManager = {
  ending: "deb",
  manual: DEBIAN_MANUAL,
  drop: "apt-get purge -y",
  leftByRemove: [
    "/etc/logagent",
    "/etc/logagent/agent.yaml",
    "/etc/logagent/logstore.env",
    "/etc/systemd/system/multi-user.target.wants/logagent.service",
    "/etc/systemd/system/multi-user.target.wants/logstore.service",
  ],
  createSystem: () => System.create(),
};

/**
 * rpm does not know what Debian has installed. So a package without files tells it, and only what is really there. Then it checks
 * our dependencies as on a system of its own. This builds that package, in /tmp/base/RPMS.
 */
export const BUILD_BASE = String.raw`
mkdir /tmp/base && cd /tmp/base
{
  printf '%s\n' 'Name: base' 'Version: 1' 'Release: 1' 'Summary: what this system has' 'License: none'
  for file in /bin/sh /usr/sbin/useradd /usr/sbin/groupadd /usr/bin/flock; do test -x $file; echo "Provides: $file"; done
  ls /usr/lib/*-linux-gnu/{ld-linux*,lib{c,m,dl,rt,pthread,stdc++,gcc_s}.so.?} | /usr/lib/rpm/elfdeps --provides | sed 's/^/Provides: /'
  printf '%s\n' %description %files
} > base.spec
rpmbuild --quiet -bb --define '_topdir /tmp/base' base.spec
`;

export const RPM: PackageManager = {
  ending: "rpm",
  manual: RPM_MANUAL,
  drop: "rpm --erase",
  leftByRemove: ["/etc/logagent", "/etc/logagent/agent.yaml.rpmsave"],
  async createSystem() {
    const system = await System.create();
    await system.sh(`${BUILD_BASE}rpm --install RPMS/*/base-*.rpm\nrm -r /tmp/base`);
    // SUSE has no such group. Debian's systemd would make it again at the boot.
    await system.sh("groupdel adm && sed -i '/^g adm /d' /usr/lib/sysusers.d/*.conf");
    return system;
  },
};

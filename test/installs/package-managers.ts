import { INSTALL, namedBlocks } from "./manual.ts";
import { System } from "./system.ts";

const STEPS = ["install", "update", "back", "remove", "purge"] as const;

export interface PackageManager {
  readonly ending: "deb" | "rpm";
  /** What the manual says to type. */
  readonly manual: Readonly<Record<(typeof STEPS)[number], string>>;
  /** Removes one package, and all that the manager can remove of it. */
  readonly drop: string;
  /** What stays after `remove` beside the users and the data, if agent.yaml was edited and the units were enabled. */
  readonly leftByRemove: readonly string[];
  createSystem(): Promise<System>;
}

export const DPKG: PackageManager = {
  ending: "deb",
  manual: namedBlocks(INSTALL, "Debian and Ubuntu", STEPS),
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
 * our dependencies as on a system of its own.
 */
const TELL_RPM = String.raw`
mkdir /tmp/base && cd /tmp/base
{
  printf '%s\n' 'Name: base' 'Version: 1' 'Release: 1' 'Summary: what this system has' 'License: none'
  for file in /bin/sh /usr/sbin/useradd /usr/sbin/groupadd /usr/bin/flock; do test -x $file; echo "Provides: $file"; done
  ls /usr/lib/*-linux-gnu/{ld-linux*,lib{c,m,dl,rt,pthread,stdc++,gcc_s}.so.?} | /usr/lib/rpm/elfdeps --provides | sed 's/^/Provides: /'
  printf '%s\n' %description %files
} > base.spec
rpmbuild --quiet -bb --define '_topdir /tmp/base' base.spec
rpm --install RPMS/*/base-*.rpm
rm -r /tmp/base
`;

export const RPM: PackageManager = {
  ending: "rpm",
  manual: namedBlocks(INSTALL, "RHEL, Fedora and SUSE", STEPS),
  drop: "rpm --erase",
  leftByRemove: ["/etc/logagent", "/etc/logagent/agent.yaml.rpmsave"],
  async createSystem() {
    const system = await System.create();
    await system.sh(TELL_RPM);
    // SUSE has no such group. Debian's systemd would make it again at the boot.
    await system.sh("groupdel adm && sed -i '/^g adm /d' /usr/lib/sysusers.d/*.conf");
    return system;
  },
};

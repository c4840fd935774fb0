import { INSTALL, namedBlocks, PACKAGES_PAGE } from "./doc-blocks.ts";
import { System } from "./system.ts";

const FIRST_INSTALL = namedBlocks(INSTALL, "Install the packages", ["apt", "dnf"]);
export const DEBIAN_MANUAL = {
  install: FIRST_INSTALL.apt,
  ...namedBlocks(PACKAGES_PAGE, "Debian and Ubuntu", ["update", "back", "restoreConfig", "remove", "purge"]),
};
export const RPM_MANUAL = {
  dnf: FIRST_INSTALL.dnf,
  ...namedBlocks(PACKAGES_PAGE, "RHEL, Fedora and SUSE", [
    "install",
    "zypper",
    "update",
    "back",
    "remove",
    "purge",
  ]),
};

export interface PackageManager {
  readonly format: "deb" | "rpm";
  /** The commands from the manual. */
  readonly manual: Readonly<Record<"install" | "update" | "back" | "remove" | "purge", string>>;
  /** The command that removes one package as completely as the manager can. */
  readonly drop: string;
  /** What `remove` leaves besides the users and the data, if agent.yaml was edited and the units were enabled. */
  readonly leftByRemove: readonly string[];
  createSystem(): Promise<System>;
}

export const DPKG: PackageManager = {
  format: "deb",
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
 * rpm cannot see what Debian has installed. This script builds an empty package in /tmp/base/RPMS that provides exactly
 * what is present, so that rpm checks our dependencies as it would on an RPM-based system.
 */
export const BUILD_BASE = String.raw`
mkdir /tmp/base && cd /tmp/base
{
  printf '%s\n' 'Name: base' 'Version: 1' 'Release: 1' 'Summary: what this system has' 'License: none'
  for file in /bin/sh /usr/sbin/useradd /usr/sbin/groupadd /usr/bin/flock; do test -x $file; echo "Provides: $file"; done
  ls /usr/lib/*-linux-gnu/{ld-linux*,lib{c,m,dl,rt,pthread,stdc++,gcc_s,atomic}.so.?} | /usr/lib/rpm/elfdeps --provides | sed 's/^/Provides: /'
  printf '%s\n' %description %files
} > base.spec
rpmbuild --quiet -bb --define '_topdir /tmp/base' base.spec
`;

export const RPM: PackageManager = {
  format: "rpm",
  manual: RPM_MANUAL,
  drop: "rpm --erase",
  leftByRemove: ["/etc/logagent", "/etc/logagent/agent.yaml.rpmsave"],
  async createSystem() {
    const system = await System.create();
    await system.sh(`${BUILD_BASE}rpm --install RPMS/*/base-*.rpm\nrm -r /tmp/base`);
    // SUSE has no adm group. The sysusers entry must go too, or systemd recreates the group at boot.
    await system.sh("groupdel adm && sed -i '/^g adm /d' /usr/lib/sysusers.d/*.conf");
    return system;
  },
};

/** A machine for Ansible. The `rpm` kind is Debian that identifies as Rocky Linux, and lacks apt, dpkg and cmp. */
export async function createAnsibleHost(format: PackageManager["format"]): Promise<System> {
  const system = await System.create("debian-ansible");
  if (format === "deb") return system;
  // Debian's rpm has its database in the home folder.
  system.write("/etc/rpm/macros", "%_dbpath /var/lib/rpm\n");
  await system.sh(`${BUILD_BASE}rpm --install RPMS/*/base-*.rpm
    rm -r /tmp/base /etc/debian_version /usr/bin/{apt*,dpkg*,cmp} /usr/lib/python3/dist-packages/apt*`);
  system.write("/usr/lib/os-release", 'NAME="Rocky Linux"\nID=rocky\nID_LIKE=rhel\nVERSION_ID=9.4\n');
  system.write("/etc/redhat-release", "Rocky Linux release 9.4 (Blue Onyx)\n");
  return system;
}

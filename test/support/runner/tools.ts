import { spawnSync } from "node:child_process";
import { existsSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { DependencyError, onPath } from "../../../scripts/build/dependency-cache.js";
import { temporaryFolder } from "../process.ts";
import { RELEASED } from "../release.ts";

interface Requirement {
  readonly isPresent: () => boolean;
  readonly fix: string;
}

const succeeds = (command: string, ...args: string[]): boolean =>
  spawnSync(command, args, { cwd: import.meta.dirname, stdio: "ignore" }).status === 0;

const outputOf = (command: string, ...args: string[]): string =>
  spawnSync(command, args, { encoding: "utf8" }).stdout ?? "";

const program = (name: string, packages: string): Requirement => ({
  isPresent: () => onPath(name) || existsSync(`/usr/sbin/${name}`),
  fix: `sudo apt-get install ${packages}`,
});

const condaProgram = (name: string, packageName: string): Requirement => ({
  isPresent: () => onPath(name),
  fix: `micromamba create -y -p /opt/${name} -c conda-forge ${packageName}; PATH=$PATH:/opt/${name}/bin`,
});

const TOOLS = {
  "git clone": {
    isPresent: () => succeeds("git", "rev-parse", "--is-inside-work-tree"),
    fix: "run it in a git clone, not in a source archive",
  },
  java: condaProgram("javac", "openjdk=25"),
  mvn: program("mvn", "maven"),
  python3: {
    isPresent: () => succeeds("python3", "-m", "pip", "--version"),
    fix: "sudo apt-get install python3 python3-pip  # pip is needed too",
  },
  pgrep: program("pgrep", "procps"),
  cc: program("cc", "gcc libc6-dev"),
  openssl: program("openssl", "openssl"),
  ip: program("ip", "iproute2"),
  script: program("script", "bsdutils"),
  setfacl: program("setfacl", "acl"),
  podman: program("podman", "podman"),
  containerd: program("containerd", "containerd"),
  runc: program("runc", "runc"),
  debootstrap: program("debootstrap", "debootstrap"),
  kcat: program("kcat", "kcat"),
  gpg: program("gpg", "gnupg gpgv"),
  rpmsign: program("rpmsign", "rpm"),
  helm: condaProgram("helm", "kubernetes-helm"),
  syft: condaProgram("syft", "syft"),
  "binfmt namespaces": {
    isPresent: () =>
      succeeds("unshare", "--map-root-user", "--mount", "mount", "-t", "binfmt_misc", "none", "/mnt"),
    fix: "boot Linux 6.7 or newer, with user namespaces",
  },
  busybox: {
    // It runs in an image that has no libc.
    isPresent: () => existsSync("/bin/busybox") && !succeeds("ldd", "/bin/busybox"),
    fix: "sudo apt-get install busybox-static",
  },
  "CNI plugins": {
    isPresent: () => existsSync("/usr/lib/cni/bridge"),
    fix: "sudo apt-get install containernetworking-plugins iptables",
  },
  Kubernetes: {
    isPresent: () =>
      ["kube-apiserver", "kubelet", "kubectl", "coredns", "helm"].every((name) => onPath(name)),
    fix: "micromamba create -y -p /opt/kubernetes -c conda-forge kubernetes-server kubernetes-node kubernetes-client kubernetes-helm coredns; PATH=$PATH:/opt/kubernetes/bin",
  },
  "cgroup v1": {
    isPresent: () => existsSync("/sys/fs/cgroup/memory/tasks"),
    fix: "boot with the kernel parameter systemd.unified_cgroup_hierarchy=0",
  },
  cargo: { isPresent: () => onPath("cargo"), fix: "rustup default stable (https://rustup.rs)" },
  go: {
    // From 1.21 on, Go downloads the toolchain that a module needs. Debian 12 has 1.19.
    isPresent: () => Number(/^go1\.(\d+)/.exec(outputOf("go", "env", "GOVERSION"))?.[1]) >= 21,
    fix: "curl -L https://go.dev/dl/go1.26.8.linux-amd64.tar.gz | sudo tar -xzC /usr/local; PATH=/usr/local/go/bin:$PATH",
  },
  "apt-get": { isPresent: () => onPath("apt-get"), fix: "use Debian 12, or the container in .devcontainer/" },
  "machine ID": {
    // systemd's tools write no journal without it.
    isPresent: () => succeeds("grep", "-qxE", "[0-9a-f]{32}", "/etc/machine-id"),
    fix: "tr -d - </proc/sys/kernel/random/uuid | sudo tee /etc/machine-id",
  },
  namespaces: {
    isPresent: () => succeeds("unshare", "--map-root-user", "--mount", "--net", "true"),
    fix: "sudo sysctl --ignore kernel.unprivileged_userns_clone=1 kernel.apparmor_restrict_unprivileged_userns=0",
  },
  subuid: {
    isPresent: () => process.getuid?.() === 0 || succeeds("unshare", "--map-root-user", "--map-auto", "true"),
    fix: "sudo apt-get install uidmap; sudo usermod --add-subuids 100000-165535 --add-subgids 100000-165535 $USER",
  },
  root: { isPresent: () => process.getuid?.() === 0, fix: 'run it again with sudo env PATH="$PATH"' },
  "git history": {
    isPresent: () => succeeds("git", "cat-file", "-e", RELEASED),
    fix: "git fetch --unshallow",
  },
} satisfies Record<string, Requirement>;

export type Tool = keyof typeof TOOLS;

/** One line for each tool that is missing, with the command that installs it. */
export function missingTools(tools: readonly Tool[]): string[] {
  return tools.filter((tool) => !TOOLS[tool].isPresent()).map((tool) => `${tool}: ${TOOLS[tool].fix}`);
}

/** Tests run bundles and native addons from the temporary folder, which a hardened system mounts `noexec`. */
export function requireExecutableTmp(): void {
  const script = path.join(temporaryFolder("exec"), "script");
  writeFileSync(script, "#!/bin/sh\n", { mode: 0o755 });
  if (!succeeds(script))
    throw new DependencyError(`Cannot execute ${script}. Set TMPDIR to a folder that allows execution.`);
}

/** Commands that even a minimal Linux has. */
const BASE_COMMANDS =
  "sh bash cat cp dirname env grep gzip head ls mkfifo mv readlink rm sed sleep tar true wc".split(" ");

/**
 * The environment of the suites that need only npm. It hides other programs and the download cache, so a test that
 * needs more fails on every machine, and not only on a newcomer's.
 */
export function minimalEnvironment(): Record<string, string> {
  const folder = temporaryFolder("path");
  const searchPath = (process.env.PATH ?? "").split(path.delimiter);
  for (const name of BASE_COMMANDS) {
    const file = searchPath.map((parent) => path.join(parent, name)).find((one) => existsSync(one));
    if (file === undefined) throw new DependencyError(`The tests need ${name}, which is not on the PATH.`);
    symlinkSync(file, path.join(folder, name));
  }
  symlinkSync(process.execPath, path.join(folder, "node"));
  return { PATH: folder, TEST_DOWNLOADS: path.join(folder, "downloads") };
}

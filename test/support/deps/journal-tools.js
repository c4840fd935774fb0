// journalctl, and the programs that write real journal files without a running systemd.
import path from "node:path";
import {
  DependencyError,
  ensureDependency,
  findDependency,
  onPath,
  root,
} from "../../../scripts/build/dependency-cache.js";
import { librariesIn, unpackPackages } from "./debian-packages.js";

const recipe = path.join(root, "test/support/deps/recipes/journal");

/**
 * Unpacks the tools from Debian's packages.
 * @returns {Promise<{ journalctl: string, journald: string, remote: string, conmon: string, libraries: string[] }>} `libraries`:
 * folders for LD_LIBRARY_PATH
 * @throws {DependencyError}
 */
export async function ensureJournalTools() {
  const built = await findDependency("journal", recipe);
  if (built === undefined && !(onPath("apt-get") && onPath("dpkg")))
    throw new DependencyError(
      "journalctl and systemd-journal-remote cannot be fetched: apt-get and dpkg are not on the PATH. Run the tests on Debian 12.",
    );
  const folder =
    built ??
    (await ensureDependency("journal", recipe, (target) => unpackPackages("journal", recipe, target)));
  const libraries = await librariesIn(folder);
  return {
    journalctl: path.join(folder, "bin", "journalctl"),
    journald: path.join(folder, "lib", "systemd", "systemd-journald"),
    remote: path.join(folder, "lib", "systemd", "systemd-journal-remote"),
    conmon: path.join(folder, "usr", "bin", "conmon"),
    libraries: libraries.flatMap((one) => [one, path.join(one, "systemd")]),
  };
}

import { globSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import { gzipSync } from "node:zlib";
import { root } from "../build/dependency-cache.js";
import { describeCommand } from "../generate/commands.ts";
import { licencesOf } from "./licences.ts";
import { bashCompletion } from "./manuals/completion.ts";
import { commandPage, configPage } from "./manuals/man-pages.ts";
import { forwardingPage, movedPages } from "./manuals/moved-pages.ts";
import type { PackageFile } from "./package-file.ts";
import { PROGRAMS } from "./programs.ts";
import type { Target } from "./target.ts";

/** Installed in the same layout, so that relative links keep working. */
const MANUAL = [
  "README.md",
  "CHANGELOG.md",
  "docs/**/*.{md,png}",
  "conf/examples/*",
  "schemas/*",
  "deploy/certificates",
  // By name, because a run of the playbooks leaves secrets in this folder.
  "deploy/ansible/{enroll,inventory,package.tasks,playbook,site,site-inventory,store,store-member.tasks}.yml",
  "deploy/ansible/{.gitignore,logstore.env.j2,store-auth.sh}",
  "deploy/{grafana,prometheus,systemd}/*",
];
/** A system may lack these folders. rpm removes a folder only if the package owns it and no other package does. */
const SHARED_FOLDERS = [
  "/usr/share/bash-completion",
  "/usr/share/bash-completion/completions",
  "/usr/share/licenses",
];
/** The OS byte of the gzip header (RFC 1952). zlib writes the build machine's, which is not reproducible. */
const GZIP_SYSTEM = { at: 9, unix: 3 };

/** Man pages, shell completion, the manual, and the licences of the npm packages in `libraries`. */
export async function documentFiles(target: Target, libraries: readonly string[]): Promise<PackageFile[]> {
  const files = [...manualFiles(target), ...licenceFiles(target, libraries)];
  if (target.format === "rpm") files.push(...SHARED_FOLDERS.map((folder) => ({ path: folder, mode: 0o755 })));
  for (const name of PROGRAMS[target.name].commands) {
    const command = await describeCommand(name);
    files.push(manPage(`man1/${name}.1`, commandPage(name, command, target)), {
      path: `/usr/share/bash-completion/completions/${name}`,
      content: bashCompletion(command),
      mode: 0o644,
    });
  }
  if (target.name === "logagent") files.push(manPage("man5/logagent.yaml.5", configPage(target)));
  return files;
}

function manPage(place: string, roff: string): PackageFile {
  const content = gzipSync(roff, { level: 9 });
  content[GZIP_SYSTEM.at] = GZIP_SYSTEM.unix;
  return { path: `/usr/share/man/${place}.gz`, content, mode: 0o644, kind: "doc" };
}

export function manualFiles({ name }: Pick<Target, "name">): PackageFile[] {
  const top = `/usr/share/doc/${name}`;
  const files = globSync(MANUAL, { cwd: root }).filter((file) => statSync(path.join(root, file)).isFile());
  const moved = movedPages();
  const folders = [...files, ...moved.keys()].flatMap((file) =>
    file.split("/").map((_, depth, names) => path.join(top, ...names.slice(0, depth))),
  );
  return [
    ...[...new Set(folders)].sort().map((folder) => ({ path: folder, mode: 0o755 })),
    ...files.sort().map((file): PackageFile => {
      const content = readFileSync(path.join(root, file));
      const isScript = content.toString("latin1", 0, 2) === "#!";
      return { path: `${top}/${file}`, content, mode: isScript ? 0o755 : 0o644, kind: "doc" };
    }),
    ...[...moved].map(
      ([page, links]): PackageFile => ({
        path: `${top}/${page}`,
        content: forwardingPage(page, links),
        mode: 0o644,
        kind: "doc",
      }),
    ),
  ];
}

/** Installed where minimal images keep them, even if they exclude documentation. */
function licenceFiles({ name, format }: Target, libraries: readonly string[]): PackageFile[] {
  const others = licencesOf(libraries);
  if (format === "deb") {
    const own = `Copyright the logagent maintainers. ${name} is licensed under Apache-2.0: see\n/usr/share/common-licenses/Apache-2.0. The package also contains the following software.\n\n`;
    return [{ path: `/usr/share/doc/${name}/copyright`, content: own + others, mode: 0o644 }];
  }
  const top = `/usr/share/licenses/${name}`;
  return [
    { path: top, mode: 0o755 },
    { path: `${top}/LICENSE`, content: { file: path.join(root, "LICENSE") }, mode: 0o644, kind: "licence" },
    { path: `${top}/THIRD-PARTY`, content: others, mode: 0o644, kind: "licence" },
  ];
}

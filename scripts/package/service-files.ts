import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import type { PackageFile } from "./package-file.ts";
import type { ProgramName } from "./programs.ts";

const CONFIGS = { logagent: "agent.yaml", logstore: "logstore.env" } as const;

/** nfpm's names for the maintainer scripts. Only rpm has `posttrans`. */
const HOOKS = ["preinstall", "postinstall", "preremove", "postremove", "posttrans"] as const;
export type Hook = (typeof HOOKS)[number];

/** The files that make a program a service: its config, and the systemd unit from the `source` checkout. */
export function serviceFiles(name: ProgramName, { source }: { readonly source: string }): PackageFile[] {
  return [
    {
      path: `/usr/lib/systemd/system/${name}.service`,
      content: readFileSync(path.join(source, `deploy/systemd/${name}.service`), "utf8"),
      mode: 0o644,
    },
    { path: "/etc/logagent", mode: 0o755 },
    {
      path: `/etc/logagent/${CONFIGS[name]}`,
      content: name === "logagent" ? read("config/agent.yaml") : storeConfig(),
      mode: 0o640,
      group: name,
      kind: "config",
    },
  ];
}

/** The example cluster config, with every variable commented out except the one that protects the console. */
export function storeConfig(): string {
  return read("../../deploy/systemd/logstore.env.example").replaceAll(
    /^(?=ETCD_(?!CONSOLE_REQUIRE_SECRET=))/gm,
    "#",
  );
}

/** Each script is scripts/common.sh followed by scripts/FORMAT-HOOK.sh, if that exists. `$name` is the program. */
export function maintainerScripts(name: ProgramName, format: "deb" | "rpm"): Map<Hook, string> {
  const head = `#!/bin/sh\nset -e\nname=${name}\n\n${read("scripts/common.sh")}\n`;
  return new Map(
    HOOKS.filter((hook) => existsSync(path.join(import.meta.dirname, `scripts/${format}-${hook}.sh`))).map(
      (hook) => [hook, head + read(`scripts/${format}-${hook}.sh`)],
    ),
  );
}

function read(file: string): string {
  return readFileSync(path.join(import.meta.dirname, file), "utf8");
}

import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import type { PackedFile } from "./packed-file.ts";
import type { ProgramName } from "./programs.ts";

const CONFIGS = { logagent: "agent.yaml", logstore: "logstore.env" } as const;

/** nfpm's names of the maintainer scripts. Only rpm has the last. */
const HOOKS = ["preinstall", "postinstall", "preremove", "postremove", "posttrans"] as const;
export type Hook = (typeof HOOKS)[number];

/** What makes a program a service of the machine: its config, and the unit of the checkout that the program comes from. */
export function hostFiles(name: ProgramName, { source }: { readonly source: string }): PackedFile[] {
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

/** The example of a cluster, with each variable as a comment, except the one that protects the console. */
export function storeConfig(): string {
  return read("../../deploy/systemd/logstore.env.example").replaceAll(
    /^(?=ETCD_(?!CONSOLE_REQUIRE_SECRET=))/gm,
    "#",
  );
}

/** A script is scripts/common.sh and then scripts/FORMAT-HOOK.sh, where there is one. `$name` is the program's name. */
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

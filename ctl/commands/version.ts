import type { Command } from "commander";
import { packageVersion } from "../../base/version.ts";
import type { Session } from "../cli/session.ts";

/** The etcd API version that logctl implements. */
const API_VERSION = "3.7";

export function addVersion(program: Command, session: Session): void {
  program
    .command("version")
    .description("Print the version of logctl")
    .action(() => {
      session.io.out(versionText());
    });
}

export function versionText(): string {
  return `logctl version: ${packageVersion()}\nAPI version: ${API_VERSION}\n`;
}

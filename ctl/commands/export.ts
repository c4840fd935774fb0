import type { Command } from "commander";
import { printable } from "../../base/text/printable.ts";
import { addPrefixOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import { readFleetKeys } from "../fleet/fleet-keys.ts";
import { exportFleet, exportJson, exportText } from "../fleet/plan/export-fleet.ts";
import { FILE_BYTES_MAX } from "../fleet/plan/fleet-file.ts";

/** `export [--prefix /logagent]`: prints the store's settings as a fleet file. */
export function addExport(program: Command, session: Session): void {
  const command = program
    .command("export")
    .description("Print the fleet's groups, members and collect configs as a fleet file");
  addPrefixOption(command);
  command.action(async () => {
    const { io, formatName, signal } = session;
    if (formatName !== "simple" && formatName !== "json")
      throw new UsageError(`${formatName} not supported as output format`);
    session.promptsOnStderr = true;
    const { prefix } = command.opts<{ readonly prefix: string }>();
    const exported = exportFleet(await readFleetKeys({ client: await session.client(), prefix, signal }));
    const text = formatName === "json" ? exportJson(exported) : exportText(exported);
    io.out(text);
    for (const warning of exported.warnings) io.err(`Warning: ${printable(warning)}\n`);
    if (exported.groups.size + exported.hosts.size === 0)
      io.err(`No groups or collect configs under ${prefix}/\n`);
    if (Buffer.byteLength(text) > FILE_BYTES_MAX)
      io.err(`Warning: plan and apply read at most ${FILE_BYTES_MAX / 2 ** 20} MiB: split this file\n`);
  });
}

import type { Command } from "commander";
import { addPrefixOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import { readIdentity, unknownAgent } from "../fleet/agents/read-fleet.ts";
import { explain } from "../fleet/explain/explanation.ts";
import { explanationText } from "../fleet/explain/explanation-text.ts";
import { readRunningLists } from "../fleet/running-lists.ts";

/** `explain <agent-id> [--prefix /logagent]` */
export function addExplain(program: Command, session: Session): void {
  const command = program
    .command("explain <agent-id>")
    .description("Show the entries that an agent runs, and the key and revision that each comes from");
  addPrefixOption(command);
  command.action(async (ip: string) => {
    const { formatName, signal, io } = session;
    if (!["simple", "table", "json"].includes(formatName))
      throw new UsageError(`${formatName} not supported as output format`);
    const { prefix } = command.opts<{ readonly prefix: string }>();
    const source = { client: await session.client(), prefix, nowMs: Date.now(), signal };
    const { fleet, reports } = await readIdentity(source, ip);
    // If agents share the identity, the first one holds the status key.
    const [report] = reports;
    if (report === undefined) throw await unknownAgent(source, ip);
    const { status } = report;
    const running = status && (await readRunningLists(source, { host: { ip, status }, fleet }));
    const explanation = explain(report, { fleet, running });
    io.out(formatName === "json" ? `${JSON.stringify(explanation)}\n` : explanationText(explanation));
  });
}

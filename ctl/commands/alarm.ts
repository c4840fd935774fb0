import type { Command } from "commander";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";

/** `alarm list | disarm` */
export function addAlarm(program: Command, session: Session): void {
  const alarm = program.command("alarm").description("List and clear alarms");
  const verb = (name: string, description: string) =>
    verbWithArguments(alarm, {
      name,
      description,
      takes: [],
      usageMessage: `alarm ${name} command accepts no arguments`,
    });
  verb("list", "List the active alarms").action(async () => {
    const write = session.writer("alarms");
    write(await (await session.client()).alarms({ signal: session.signal }));
  });
  verb("disarm", "Clear all alarms").action(async () => {
    const write = session.writer("alarms");
    const client = await session.client();
    const { signal } = session;
    const { alarms } = await client.alarms({ signal });
    const disarmed = [];
    for (const one of alarms) disarmed.push(...(await client.disarmAlarm(one, { signal })).alarms);
    // Combines several responses, so there's no header.
    write({ alarms: disarmed });
  });
}

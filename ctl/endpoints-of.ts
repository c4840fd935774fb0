import type { Command } from "commander";
import type { Session } from "./cli/session.ts";

/** The endpoints that a verb asks one by one: those that were named, or with `--cluster` those of the member list. */
export async function endpointsOf(session: Session, command: Command): Promise<readonly string[]> {
  if (!command.opts<{ readonly cluster: boolean }>().cluster) return session.endpoints();
  const client = await session.client();
  const { members } = await client.memberList({ signal: session.signal });
  return members.flatMap((member) => member.clientUrls);
}

import type { Command } from "commander";
import { ClientError } from "../../store/client/client-error.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";

const NO_ROOT_ROLE = "etcdserver: root user does not have root role";

/** `auth enable | disable | status` */
export function addAuth(program: Command, session: Session): void {
  const auth = program.command("auth").description("Enable or disable authentication");
  const verb = (name: string, description: string) =>
    verbWithArguments(auth, {
      name,
      description,
      takes: [],
      usageMessage: `auth ${name} command does not accept any arguments`,
    });
  verb("enable", "Enable authentication (the root user must exist)").action(() => enable(session));
  verb("disable", "Disable authentication").action(async () => {
    await (await session.client()).auth.disable(session);
    session.io.out("Authentication Disabled\n");
  });
  verb("status", "Show whether authentication is enabled").action(async () => {
    const write = session.writer("authStatus");
    write(await (await session.client()).auth.status(session));
  });
}

/** Grants the root role to the root user if it's missing. */
async function enable(session: Session): Promise<void> {
  const { auth } = await session.client();
  try {
    await auth.enable(session);
  } catch (error) {
    if (!(error instanceof ClientError) || error.detail !== NO_ROOT_ROLE) throw error;
    await auth.roleAdd("root", session);
    await auth.userGrantRole({ user: "root", role: "root" }, session);
    await auth.enable(session);
  }
  session.io.out("Authentication Enabled\n");
}

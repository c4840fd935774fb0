import type { Command } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { addNegations, literalNoFlag } from "../cli/flags.ts";
import { newPassword } from "../cli/input.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { UsageError } from "../errors.ts";

interface AddFlags {
  readonly interactive: boolean;
  readonly newUserPassword: string;
  readonly noPassword: boolean;
}

/** `user add | delete | get | list | passwd | grant-role | revoke-role` */
export function addUser(program: Command, session: Session): void {
  const user = program.command("user").description("Manage users");
  addAdd(user, session);
  withName(user, { name: "delete", description: "Delete a user" }).action(async (name: string) => {
    const write = session.writer("authChanged");
    write(await (await session.client()).auth.userDelete(name, session), `User ${name} deleted`);
  });
  addGet(user, session);
  const usageMessage = "user list command requires no arguments";
  verbWithArguments(user, { name: "list", description: "List all users", takes: [], usageMessage }).action(
    async () => {
      const write = session.writer("userList");
      write(await (await session.client()).auth.userList(session));
    },
  );
  addPasswd(user, session);
  addRoleChanges(user, session);
}

function addAdd(parent: Command, session: Session): void {
  const command = withInteractive(
    withName(parent, { name: "add", description: "Add a user, given as <name> or <name>:<password>" }),
  )
    .option(
      "--new-user-password <password>",
      "password of the new user; with this flag, the name may contain a colon",
      "",
    )
    .addOption(
      literalNoFlag("--no-password", "create a user who can authenticate only with a client certificate"),
    );
  addFlagRules(command, { flags: ["--new-user-password"], isLenient: true, without: "--no-password" });
  command.action(async (text: string) => {
    const write = session.writer("authChanged");
    const { user, password } = await loginOf(session, text, command.opts<AddFlags>());
    const { auth } = await session.client();
    write(await auth.userAdd(user, { password, signal: session.signal }), `User ${user} created`);
  });
}

async function loginOf(
  session: Session,
  text: string,
  { noPassword, newUserPassword, interactive }: AddFlags,
): Promise<{ readonly user: string; readonly password: string | undefined }> {
  if (noPassword) return { user: text, password: undefined };
  if (newUserPassword !== "") return { user: text, password: newUserPassword };
  const colon = text.indexOf(":");
  if (colon === 0) throw new UsageError("empty user name is not allowed");
  if (colon > 0) return { user: text.slice(0, colon), password: text.slice(colon + 1) };
  return { user: text, password: await newPassword(session, { user: text, interactive }) };
}

function addGet(parent: Command, session: Session): void {
  const command = withName(parent, { name: "get", description: "Show the roles of a user" });
  command.option("--detail", "also show the permissions of each role", false).action(async (name: string) => {
    if (command.opts<{ readonly detail: boolean }>().detail) return showDetail(session, name);
    const write = session.writer("userGet");
    write(name, await (await session.client()).auth.userGet(name, session));
  });
}

async function showDetail(session: Session, name: string): Promise<void> {
  const write = session.writer("roleGet");
  const { auth } = await session.client();
  const { names } = await auth.userGet(name, session);
  session.io.out(`User: ${name}\n`);
  for (const role of names) {
    session.io.out("\n");
    write(role, await auth.roleGet(role, session));
  }
}

function addPasswd(parent: Command, session: Session): void {
  const command = withInteractive(
    withName(parent, { name: "passwd", description: "Change the password of a user" }),
  );
  command.action(async (user: string) => {
    const write = session.writer("authChanged");
    const { interactive } = command.opts<{ readonly interactive: boolean }>();
    const password = await newPassword(session, { user, interactive });
    const { auth } = await session.client();
    write(await auth.userChangePassword(user, { password, signal: session.signal }), "Password updated");
  });
}

function addRoleChanges(parent: Command, session: Session): void {
  const takes = ["user", "role"];
  verbWithArguments(parent, {
    name: "grant-role",
    description: "Grant a role to a user",
    takes,
    usageMessage: "user grant command requires user name and role name as its argument",
  }).action(async (user: string, role: string) => {
    const write = session.writer("authChanged");
    const { auth } = await session.client();
    write(await auth.userGrantRole({ user, role }, session), `Role ${role} is granted to user ${user}`);
  });
  verbWithArguments(parent, {
    name: "revoke-role",
    description: "Revoke a role from a user",
    takes,
    usageMessage: "user revoke-role requires user name and role name as its argument",
  }).action(async (user: string, role: string) => {
    const write = session.writer("authChanged");
    const { auth } = await session.client();
    write(await auth.userRevokeRole({ user, role }, session), `Role ${role} is revoked from user ${user}`);
  });
}

function withName(parent: Command, verb: { readonly name: string; readonly description: string }): Command {
  const usageMessage = `user ${verb.name} command requires user name as its argument`;
  return verbWithArguments(parent, { ...verb, takes: ["name"], usageMessage });
}

function withInteractive(command: Command): Command {
  command.option(
    "--interactive",
    "prompt for the password twice; --interactive=false reads it from standard input",
    true,
  );
  addNegations(command);
  return command;
}

import type { Command } from "commander";
import { parsePeerUrls } from "../../conf/store/peer-urls.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { MemberListResult } from "../../store/client/types.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, UsageError } from "../errors.ts";
import type { MemberChanged } from "../format/format.ts";
import { parseUint64 } from "../format/go-text.ts";
import { isSerializable } from "./get.ts";

/** `member list | add | remove | update | promote` */
export function addMember(program: Command, session: Session): void {
  const member = program.command("member").description("Manage the members of the cluster");
  addList(member, session);
  addAdd(member, session);
  addUpdate(member, session);
  addChange(member, session, {
    name: "remove",
    description: "Remove a member from the cluster",
    words: "removed from",
    change: (client, id) => client.cluster.remove(id, session),
  });
  addChange(member, session, {
    name: "promote",
    description: "Promote a learner to a voting member",
    words: "promoted in",
    change: (client, id) => client.cluster.promote(id, session),
  });
}

function addList(member: Command, session: Session): void {
  const list = member
    .command("list")
    .description("List the members of the cluster")
    .option("--consistency <l|s>", "read consistency: l for linearizable, s for serializable", "l");
  list.action(async () => {
    const { consistency } = list.opts<{ readonly consistency: string }>();
    const linearizable = !isSerializable(consistency);
    const write = session.writer("memberList");
    const client = await session.client();
    write(await client.memberList({ linearizable, signal: session.signal }));
  });
}

function addAdd(member: Command, session: Session): void {
  const add = member
    .command("add")
    .description("Add a member to the cluster")
    .argument("[memberName...]")
    .option("--peer-urls <urls>", "comma-separated peer URLs of the new member", "")
    .option("--learner", "add the member as a non-voting learner", false);
  add.action(async (names: readonly string[]) => {
    const { peerUrls, learner } = add.opts<{ readonly peerUrls: string; readonly learner: boolean }>();
    const [name, ...more] = names;
    if (name === undefined) throw new UsageError("member name not provided");
    if (more.length > 0) throw new UsageError(`too many arguments${urlHints(names)}`);
    if (peerUrls === "") throw new UsageError("member peer urls not provided");
    const write = session.writer("memberAdd");
    const client = await session.client();
    const options = { isLearner: learner, signal: session.signal };
    write(await client.cluster.add(urlsOf(peerUrls), options), { name, peerUrls });
  });
}

/** Validates on the client side, with the same messages as etcd's client. */
function urlsOf(text: string): readonly string[] {
  const urls = text.split(",");
  const parsed = parsePeerUrls(urls);
  if ("problem" in parsed) throw new CommandFailed(parsed.problem);
  return urls;
}

/** A hint for a URL that was passed without `--peer-urls`. */
function urlHints(words: readonly string[]): string {
  const urls = words.filter((word) => word.toLowerCase().startsWith("http"));
  return urls.map((url) => `, did you mean --peer-urls=${url}`).join("");
}

function addUpdate(member: Command, session: Session): void {
  const update = member
    .command("update")
    .description("Change the peer URLs of a member")
    .argument("[memberID...]")
    .option("--peer-urls <urls>", "comma-separated new peer URLs", "");
  update.action(async (ids: readonly string[]) => {
    const { peerUrls } = update.opts<{ readonly peerUrls: string }>();
    const id = memberIdOf(ids);
    if (peerUrls === "") throw new UsageError("member peer urls not provided");
    const write = session.writer("memberChanged");
    const client = await session.client();
    write("updated in", id, await client.cluster.update(id, urlsOf(peerUrls), session));
  });
}

function addChange(
  member: Command,
  session: Session,
  options: {
    readonly name: string;
    readonly description: string;
    readonly words: MemberChanged;
    readonly change: (client: StoreClient, id: bigint) => Promise<MemberListResult>;
  },
): void {
  const command = member.command(options.name).description(options.description).argument("[memberID...]");
  command.action(async (ids: readonly string[]) => {
    const id = memberIdOf(ids);
    const write = session.writer("memberChanged");
    write(options.words, id, await options.change(await session.client(), id));
  });
}

function memberIdOf(texts: readonly string[]): bigint {
  const [text] = texts;
  if (text === undefined || texts.length > 1) throw new UsageError("member ID is not provided");
  try {
    return parseUint64(text);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`bad member ID arg (${error.message}), expecting ID in Hex`);
  }
}

import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { fileProblem } from "../../../base/errors.ts";
import type { ApiAddress } from "../../../base/kubernetes/api-client.ts";
import { type HostPort, splitHostPort } from "../../../base/net/address.ts";
import { isHostPort } from "../../../conf/agent/fields.ts";
import { groupNameField } from "../../../conf/fleet/group-names.ts";
import { groupListKey } from "../../../conf/fleet/keys.ts";
import type { Session } from "../../cli/session.ts";
import { UsageError } from "../../errors.ts";

/** The default of `--cluster-id` with `--logins shared`. */
export const SHARED_CLUSTER_ID = "shared";

export interface ControllerFlags {
  readonly prefix: string;
  readonly collectConfig?: string;
  readonly group: string;
  readonly healthListen: string;
  readonly manageAuth: boolean;
  readonly adminCn?: readonly string[];
  readonly agentCn?: string;
  readonly logins?: "node" | "shared";
  readonly listen: string;
  readonly listenCert?: string;
  readonly listenKey?: string;
  readonly clusterId?: string;
  readonly serviceAccount?: string;
  readonly audience: string;
  readonly apiServer?: string;
  readonly serviceAccountDir: string;
  readonly deletedNodeGrace?: number;
  readonly clientCa?: string;
  readonly agentsMax: number;
}

export interface ControllerOptions {
  readonly health: HostPort;
  readonly config: { readonly key: string; readonly value: Buffer } | undefined;
  /** Undefined if the store's owner manages its authentication. */
  readonly auth: ManagedAuth | undefined;
  readonly logins: LoginOptions | undefined;
}

export interface ManagedAuth {
  /** The common names that get the root role. */
  readonly admins: readonly string[];
  readonly agentCn: string;
  /** The logins are by node now, so those that were issued on trust must end. */
  readonly deletesSharedLogins: boolean;
}

export interface LoginOptions {
  readonly prefix: string;
  readonly address: HostPort;
  /** With `ca`, clients are asked for a certificate. */
  readonly tls: { readonly cert: string; readonly key: string; readonly ca?: string };
  readonly clusterId: string | undefined;
  readonly mode: NodeMode | SharedMode;
}

export interface NodeMode extends ApiAddress {
  readonly kind: "node";
  readonly namespace: string;
  readonly serviceAccount: string;
  readonly audience: string;
  /** How long an online agent keeps its login after its Node is deleted. */
  readonly graceMs: number;
}

export interface SharedMode {
  readonly kind: "shared";
  readonly agentCn: string;
  readonly agentsMax: number;
}

/** Validates the flags, and reads the collect config. Throws UsageError. */
export async function readOptions(session: Session, flags: ControllerFlags): Promise<ControllerOptions> {
  if (flags.collectConfig === undefined && flags.logins === undefined)
    throw new UsageError("the controller has nothing to do: use --collect-config, --logins or both");
  return {
    health: addressOf(flags.healthListen, "--health-listen"),
    logins: flags.logins === undefined ? undefined : loginOptions(flags),
    config: flags.collectConfig === undefined ? undefined : await readConfig(flags.collectConfig, flags),
    auth: flags.manageAuth ? await managedAuth(session, flags) : undefined,
  };
}

async function readConfig(file: string, { prefix, group }: ControllerFlags) {
  if (!groupNameField.safeParse(group).success) throw invalid("--group", group, "the name of a group");
  const value = await readFile(file).catch((error: unknown) => {
    throw new UsageError(`cannot read --collect-config ${file}: ${fileProblem(error)}`);
  });
  return { key: groupListKey(prefix, group), value };
}

async function managedAuth(session: Session, flags: ControllerFlags): Promise<ManagedAuth> {
  const agentCn = required(flags.agentCn, "--manage-auth requires --agent-cn");
  const { tls, credentials } = await session.clientOptions();
  if (credentials !== undefined)
    throw new UsageError("--manage-auth authenticates with --cert, and cannot be used with --user or a JWT");
  const cert = typeof tls === "function" ? undefined : tls?.cert;
  const ownCn = required(
    cert && /^CN=(.*)$/m.exec(new X509Certificate(cert).subject ?? "")?.[1],
    "--manage-auth requires a --cert with a common name, or the controller would lock itself out",
  );
  const admins = [...new Set(["root", ownCn, ...(flags.adminCn ?? [])])];
  if (admins.includes("")) throw invalid("--admin-cn", "", "a common name");
  if (admins.includes(agentCn))
    throw new UsageError(
      `--agent-cn ${agentCn} is also an administrator's name: give the agents a certificate of their own`,
    );
  return {
    admins,
    agentCn,
    deletesSharedLogins: flags.logins === "node" && flags.clusterId !== SHARED_CLUSTER_ID,
  };
}

function loginOptions(flags: ControllerFlags): LoginOptions {
  const { prefix, clusterId } = flags;
  // An underscore separates the parts of a user name.
  if (clusterId !== undefined && !/^[A-Za-z0-9.-]{1,64}$/.test(clusterId))
    throw invalid("--cluster-id", clusterId, "at most 64 of the characters a-z A-Z 0-9 . -");
  const cert = required(flags.listenCert, "--logins requires --listen-cert");
  const key = required(flags.listenKey, "--logins requires --listen-key");
  const common = { prefix, clusterId, address: addressOf(flags.listen, "--listen") };
  if (flags.logins === "node") return { ...common, tls: { cert, key }, mode: nodeMode(flags) };
  const ca = required(flags.clientCa, "--logins shared requires --client-ca");
  const agentCn = required(flags.agentCn, "--logins shared requires --agent-cn");
  return { ...common, tls: { cert, key, ca }, mode: { kind: "shared", agentCn, agentsMax: flags.agentsMax } };
}

function nodeMode({ audience, apiServer, serviceAccountDir, ...flags }: ControllerFlags): NodeMode {
  const account = required(flags.serviceAccount, "--logins node requires --service-account");
  const [, namespace, serviceAccount] = /^([a-z0-9-]+):([a-z0-9.-]+)$/.exec(account) ?? [];
  if (namespace === undefined || serviceAccount === undefined)
    throw invalid("--service-account", account, "NAMESPACE:NAME");
  if (audience === "") throw invalid("--audience", audience, "the audience of the agents' projected token");
  if (apiServer !== undefined && !/^https?:\/\/[^\s/@]+\/?$/.test(apiServer))
    throw new UsageError("--api-server is invalid, expected a URL such as https://10.0.0.1:6443");
  const graceMs = flags.deletedNodeGrace ?? 0;
  return { kind: "node", namespace, serviceAccount, audience, apiServer, serviceAccountDir, graceMs };
}

function addressOf(text: string, flag: string): HostPort {
  if (!isHostPort(text)) throw invalid(flag, text, "host:port");
  return splitHostPort(text);
}

function required(value: string | undefined, message: string): string {
  if (!value) throw new UsageError(message);
  return value;
}

function invalid(flag: string, value: string, expected: string): UsageError {
  return new UsageError(`${flag} ${JSON.stringify(value)} is invalid, expected ${expected}`);
}

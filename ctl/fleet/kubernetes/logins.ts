import type { TLSSocket } from "node:tls";
import { hostKeys, reservedIdentity } from "../../../conf/fleet/keys.ts";
import type { IssuedLogin, LoginRequest } from "../../../conf/fleet/login.ts";
import { enroll, ignoreNotFound, randomPassword } from "../enroll.ts";
import type { ControllerContext } from "./context.ts";
import { KeyedRateLimit } from "./rate-limit.ts";

/** Each login changes the auth revision, which makes every client with a JWT authenticate again. */
const LOGINS_OF_AGENT = { burst: 3, everyMs: 60_000 } as const;
/** A DNS subdomain, as Kubernetes requires of a Node's name. It has no slash, so its keys are nobody else's. */
const NODE_NAME = /^(?=.{1,253}$)[a-z0-9]+(?:[.-]+[a-z0-9]+)*$/;

/** How a mode decides who gets a login, and for how long. */
export interface Authenticator {
  /** Resolves if the caller may have the login of `request.agentId`. Throws LoginRefused if not. */
  readonly authenticate: (request: LoginRequest, socket: TLSSocket) => Promise<void>;
  /** The default of `--cluster-id`. */
  readonly clusterId: () => Promise<string>;
  /** Deletes the logins that are no longer needed, until the controller stops. */
  readonly removeUnused: (logins: Logins) => Promise<void>;
}

/** The message goes to the caller and into the log, so it never has a token. */
export class LoginRefused extends Error {
  override readonly name = "LoginRefused";
  /** The HTTP status. */
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The start of the names of a cluster's users and roles. No cluster ID has an underscore. */
export function userPrefix(clusterId: string): string {
  return `k8s_${clusterId}_`;
}

/** Throws LoginRefused. */
export function checkAgentId(agentId: string): void {
  const problem = NODE_NAME.test(agentId)
    ? reservedIdentity(agentId)
    : "the agent ID is not a valid name for a Kubernetes node";
  if (problem !== undefined) throw new LoginRefused(400, problem);
}

interface LoginsOptions {
  readonly prefix: string;
  readonly clusterId: () => Promise<string>;
  readonly agentsMax: number | undefined;
}

/** The store users of one cluster's agents. Each user has a role of the same name: `k8s_<cluster ID>_<agent ID>`. */
export class Logins {
  readonly #options: LoginsOptions;
  readonly #context: ControllerContext;
  readonly #rate = new KeyedRateLimit(LOGINS_OF_AGENT);
  /** The agent IDs whose user is being changed. */
  readonly #busy = new Set<string>();

  constructor(options: LoginsOptions, context: ControllerContext) {
    this.#options = options;
    this.#context = context;
  }

  /** Replaces the agent's password. Throws LoginRefused, or the client's errors. */
  async issue(agentId: string): Promise<IssuedLogin> {
    const { client, clock, log } = this.#context;
    const user = (await this.#namePrefix()) + agentId;
    if (this.#busy.has(agentId) || !this.#rate.allows(agentId, clock.monotonicMs()))
      throw new LoginRefused(429, `too many logins for ${agentId}`);
    using _ = this.#lock(agentId);
    await this.#checkLimit(agentId);
    const password = randomPassword();
    const keys = hostKeys(this.#options.prefix, agentId);
    const wanted = { user, role: user, keys, password, replacesUser: true };
    const { hasOtherPermissions, otherRoles } = await enroll(client.auth, wanted, this.#context);
    // Failures don't count, so that an outage of the store doesn't use up a node's logins.
    this.#rate.count(agentId, clock.monotonicMs());
    log.info({ agentId, user }, "login issued");
    if (hasOtherPermissions || otherRoles.length > 0)
      log.warn({ user, otherRoles }, "an agent's user has more permissions than it needs");
    return { user, password };
  }

  /** The agent IDs that have a user or a role. An interrupted change can leave one without the other. */
  async list(): Promise<ReadonlySet<string>> {
    const { auth } = this.#context.client;
    const prefix = await this.#namePrefix();
    const lists = await Promise.all([auth.userList(this.#context), auth.roleList(this.#context)]);
    const own = lists.flatMap(({ names }) => names).filter((name) => name.startsWith(prefix));
    return new Set(own.map((name) => name.slice(prefix.length)).filter((id) => NODE_NAME.test(id)));
  }

  /** Deletes the user and the role, if `isUnused` confirms it. If `afterUser` fails, the role stays. No login is issued meanwhile. */
  async remove(
    agentId: string,
    isUnused: () => Promise<boolean>,
    afterUser?: () => Promise<void>,
  ): Promise<void> {
    const { client, log } = this.#context;
    const user = (await this.#namePrefix()) + agentId;
    if (this.#busy.has(agentId)) return;
    using _ = this.#lock(agentId);
    if (!(await isUnused())) return;
    await client.auth.userDelete(user, this.#context).catch(ignoreNotFound);
    await afterUser?.();
    await client.auth.roleDelete(user, this.#context).catch(ignoreNotFound);
    log.info({ agentId, user }, "login deleted");
  }

  async #checkLimit(agentId: string): Promise<void> {
    const { agentsMax } = this.#options;
    if (agentsMax === undefined) return;
    // The logins in progress count too. Listed first, so that one that ends meanwhile is not missed.
    const others = [...this.#busy];
    const known = await this.list();
    if (!known.has(agentId) && new Set([...known, ...others]).size > agentsMax)
      throw new LoginRefused(403, `${agentsMax} agent IDs already have a login: raise --agents-max`);
  }

  #lock(agentId: string): Disposable {
    this.#busy.add(agentId);
    return { [Symbol.dispose]: () => this.#busy.delete(agentId) };
  }

  async #namePrefix(): Promise<string> {
    return userPrefix(await this.#options.clusterId());
  }
}

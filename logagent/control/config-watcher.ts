import { untilAborted } from "../../base/async/abort.ts";
import { untilGridMs } from "../../base/async/clock.ts";
import { Wakeable } from "../../base/async/wakeable.ts";
import { errorMessage } from "../../base/errors.ts";
import { saveCloudVariables } from "../../conf/agent/cloud-variables.ts";
import { isStandalone } from "../../conf/agent/config.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import type { Condition } from "../../conf/diagnostics/problems.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import type { ControlDeps } from "./control-deps.ts";
import { AgentIdentity } from "./identity/agent-identity.ts";
import { Session } from "./session.ts";
import type { SessionDeps, SessionHandlers } from "./session-deps.ts";
import { StandaloneSession } from "./standalone-session.ts";
import { type ConfigState, NO_CONFIG } from "./status/config-state.ts";
import type { ConnectionEvents } from "./store-client.ts";

/** How often the machine's fingerprint and addresses are checked. */
const MACHINE_POLL_MS = 5_000;

export interface ConfigWatcherDeps extends ControlDeps {
  readonly connection: ConnectionEvents;
}

type Deps = ConfigWatcherDeps & Pick<SessionDeps, "nodeLabels">;

/**
 * Gets this host's collect config, and watches it. The agent ID names the config's keys, and can change. So the watch runs in a
 * {@link Session}, and each ID gets a new session.
 */
export class ConfigWatcher {
  readonly #deps: Deps;
  readonly #identity: AgentIdentity;
  readonly #loop: Wakeable;
  readonly #crashed = Promise.withResolvers<never>();
  readonly #firstIp = Promise.withResolvers<string | undefined>();
  #session: Session | StandaloneSession | undefined;
  #logged: readonly string[] = [];

  private constructor(deps: Deps, identity: AgentIdentity, loop: Wakeable) {
    this.#deps = deps;
    this.#identity = identity;
    this.#loop = loop;
    deps.connection.on("state", (state) => {
      if (this.#session instanceof Session) this.#session.connectionChanged(state);
    });
  }

  /** Throws CodedError "EVERSION" if a newer agent wrote the identity file. */
  static async open(deps: ConfigWatcherDeps): Promise<ConfigWatcher> {
    const loop = new Wakeable(deps.clock);
    const identity = await AgentIdentity.open(deps, loop);
    return new ConfigWatcher({ ...deps, nodeLabels: await openNodeLabels(deps) }, identity, loop);
  }

  /** The first identity that `watch()` chose, or undefined if the machine had no address then. */
  get firstIp(): Promise<string | undefined> {
    return this.#firstIp.promise;
  }

  /** Undefined until the agent has an identity, and while tasks wait for new IDs: a config without its tasks would look caught up. */
  get session(): Session | StandaloneSession | undefined {
    return this.#entriesAwaitingIds === undefined ? this.#session : undefined;
  }

  get #entriesAwaitingIds(): readonly Entry[] | undefined {
    return this.#session instanceof Session ? this.#session.entriesAwaitingIds : undefined;
  }

  get state(): ConfigState {
    return this.session?.config.state ?? NO_CONFIG;
  }

  /** The machine's address, if it differs from the agent's identity. */
  get otherAddress(): string | undefined {
    const { address } = this.#identity;
    return address === this.#session?.ip ? undefined : address;
  }

  get conditions(): readonly Condition[] {
    return [
      this.#identity.conditions(this.#session),
      this.#deps.nodeLabels?.conditions ?? [],
      this.#session?.conditions ?? [],
    ].flat();
  }

  /** Runs until the signal is aborted. The session lasts until `close()`, so the status stays up while tasks drain. */
  async watch(handlers: SessionHandlers, signal: AbortSignal): Promise<void> {
    void this.#deps.nodeLabels?.run(signal, () => this.#loop.wake());
    try {
      await Promise.race([this.#reconcile(handlers, signal), this.#crashed.promise]);
    } catch (error) {
      if (error !== signal.reason) throw error;
    }
  }

  /** `expiry` is the lease for the keys that a finished job leaves behind. */
  async close(force: AbortSignal, expiry = 0n): Promise<void> {
    await Promise.all([this.#identity.close(), this.#session?.close(force, { hasDrained: true, expiry })]);
  }

  async #reconcile(handlers: SessionHandlers, signal: AbortSignal): Promise<void> {
    const identity = this.#identity;
    const renewIds = () => this.#renewIds(handlers, signal);
    while (!signal.aborted) {
      await identity.checkMachine(renewIds);
      const ip = await identity.choose(this.#session, signal);
      signal.throwIfAborted();
      this.#firstIp.resolve(ip);
      if (ip !== undefined) await identity.checkOwner(ip, renewIds);
      await this.#checkRestored(handlers, signal);
      // The next session applies the config with the new variables. Unchanged entries keep running.
      if (this.#deps.nodeLabels?.takeOutdated()) await this.#endSession(signal);
      if (ip !== this.#session?.ip) await this.#switchTo(ip, handlers, signal);
      else {
        await identity.save();
        this.#logConditions();
        await this.#loop.pause(untilGridMs(this.#deps.clock, MACHINE_POLL_MS), signal);
      }
    }
  }

  async #switchTo(ip: string | undefined, handlers: SessionHandlers, signal: AbortSignal): Promise<void> {
    const adopted = await this.#identity.switchTo(ip, () => this.#endSession(signal));
    if (adopted === undefined) return;
    const deps = { ...this.#deps, ...handlers };
    this.#session = isStandalone(deps.config)
      ? new StandaloneSession(adopted.sender, deps)
      : new Session(adopted.sender, deps, {
          onChange: () => this.#loop.wake(),
          onResync: () => this.#identity.resync(),
          restores: adopted.restores,
        });
    this.#session.run().catch(this.#crashed.reject);
  }

  async #checkRestored(handlers: SessionHandlers, signal: AbortSignal): Promise<void> {
    const entries = this.#entriesAwaitingIds;
    if (entries === undefined) return;
    const atLeastOnce = new Set(entries.flatMap((entry) => (isExactlyOnce(entry) ? [] : entry.path)));
    // The positions topic did not go back in time. The merge finds a file's position by its ID, and a scan then notices other content.
    const followsPositions = ({ mirrored, entry }: Checkpoint) =>
      mirrored !== undefined && !atLeastOnce.has(entry);
    await this.#renewIds(handlers, signal, followsPositions);
    this.#deps.log.warn("file IDs renewed, because the data directory was restored from an earlier copy");
  }

  /** A clone keeps its offsets, but needs new IDs, or two hosts would send different lines with one `pos`. Ends the session. */
  async #renewIds(
    { supervisor, checkpoints }: SessionHandlers,
    signal: AbortSignal,
    isExempt?: (checkpoint: Checkpoint) => boolean,
  ): Promise<void> {
    supervisor.renewIds();
    await this.#endSession(signal);
    supervisor.stopAll();
    await untilAborted(supervisor.settled(), { signal });
    checkpoints.renewIds(isExempt);
    this.#identity.idsRenewed(checkpoints);
  }

  async #endSession(signal: AbortSignal): Promise<void> {
    await this.#session?.close(signal);
    this.#session = undefined;
  }

  #logConditions(): void {
    const { conditions } = this;
    for (const condition of conditions)
      if (!this.#logged.includes(condition.message))
        this.#deps.log.warn({ flag: condition.code, detail: condition.message }, "agent has a problem");
    this.#logged = conditions.map(({ message }) => message);
  }
}

/** Undefined unless `cloud.source` is `kubernetes`. cloud-init's variables are final, and are only saved. */
async function openNodeLabels({ config, ...deps }: ControlDeps): Promise<SessionDeps["nodeLabels"]> {
  const { cloud, cloudVariables: variables, kubernetes } = config;
  if (variables === undefined || kubernetes === undefined) return undefined;
  if (cloud?.source !== "kubernetes") {
    await saveCloudVariables({ ...config, kubernetes }, variables).catch((error) =>
      deps.log.warn({ reason: errorMessage(error) }, "cannot save the cloud variables"),
    );
    return undefined;
  }
  const { NodeLabels } = await import("./config/node-labels.ts");
  return new NodeLabels({ ...deps, config: { ...config, kubernetes }, variables });
}

import { hostname } from "node:os";
import { untilAborted } from "../../base/async/abort.ts";
import { untilGridMs } from "../../base/async/clock.ts";
import { Wakeable } from "../../base/async/wakeable.ts";
import { errorMessage } from "../../base/errors.ts";
import { saveCloudVariables } from "../../conf/agent/cloud-variables.ts";
import { isStandalone } from "../../conf/agent/config.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import { type Condition, problem } from "../../conf/diagnostics/problems.ts";
import { epochsKey } from "../../conf/fleet/keys.ts";
import type { ConnectionState } from "../../store/client/types.ts";
import { type Checkpoint, newFileId } from "../state/checkpoints/checkpoint.ts";
import { dataPath } from "../state/data-files.ts";
import { type LastGood, lastGoodFile } from "./config/last-good.ts";
import { STORE_GRACE_MS } from "./config/remote-config.ts";
import { Candidates } from "./identity/candidates.ts";
import { chooseIdentity, type IdentityFacts, identityConditions } from "./identity/choose-identity.ts";
import { isOtherOwner, ownerOfLastGood } from "./identity/id-owner.ts";
import {
  type Addresses,
  findAddresses,
  isOtherMachine,
  isSharedAddress,
  mergeFingerprints,
} from "./identity/machine.ts";
import { RestoreDetector } from "./identity/restore-detector.ts";
import { StoredIdentity, type Timeline } from "./identity/stored-identity.ts";
import { Session } from "./session.ts";
import { hostOf, type SessionDeps } from "./session-deps.ts";
import { StandaloneSession } from "./standalone-session.ts";

/** How often the machine's fingerprint and addresses are checked. */
const MACHINE_POLL_MS = 5_000;
/** How long routes are cached while the interfaces are unchanged. A lookup may involve DNS. */
const ROUTES_AGE_MAX_MS = 60_000;

/** Keeps the agent's identity in line with the machine and the store, and runs a session under it. */
export class ConfigWatcher {
  readonly #deps: SessionDeps;
  readonly #stored: StoredIdentity;
  readonly #candidates: Candidates;
  readonly #addresses: AddressCache | undefined;
  readonly #loop: Wakeable;
  readonly #crashed = Promise.withResolvers<never>();
  readonly #firstIp = Promise.withResolvers<string | undefined>();
  #session: Session | StandaloneSession | undefined;
  /** Set if the data folder was cloned from another machine. */
  #cloned: Condition | undefined;
  #areIdsDurable = true;
  #logged: readonly string[] = [];

  private constructor(deps: SessionDeps, stored: StoredIdentity) {
    this.#deps = deps;
    this.#stored = stored;
    this.#loop = new Wakeable(deps.clock);
    this.#candidates = new Candidates(deps, () => this.#loop.wake());
    this.#addresses = deps.config.ip === "auto" ? new AddressCache(deps) : undefined;
  }

  /** Throws CodedError "EVERSION" if a newer agent wrote the identity file. */
  static async open(deps: SessionDeps): Promise<ConfigWatcher> {
    const stored = await StoredIdentity.open({ disk: deps.disk, dataDir: deps.config.dataDir }, deps.log);
    const { ip, owner = (await ownerOfLastGood(deps)) ?? (ip === undefined ? undefined : { ip }) } =
      stored.content;
    stored.content = { ...stored.content, owner };
    return new ConfigWatcher({ ...deps, nodeLabels: await openNodeLabels(deps) }, stored);
  }

  /** The first identity that `run()` chose, or undefined if the machine had no address then. */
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

  connectionChanged(state: ConnectionState): void {
    if (this.#session instanceof Session) this.#session.connectionChanged(state);
  }

  /** The machine's address, if it differs from the agent's identity. */
  get otherAddress(): string | undefined {
    const address = this.#addresses?.found?.address;
    return address === this.#session?.ip ? undefined : address;
  }

  get conditions(): readonly Condition[] {
    const found = this.#addresses?.found;
    return [
      found === undefined || isStandalone(this.#deps.config) ? [] : identityConditions(this.#facts(found)),
      this.#cloned ?? [],
      this.#stored.conditions,
      this.#deps.nodeLabels?.conditions ?? [],
      this.#session?.conditions ?? [],
    ].flat();
  }

  /** Runs until the signal is aborted. The session lasts until `close()`, so the status stays up while tasks drain. */
  async run(signal: AbortSignal): Promise<void> {
    void this.#deps.nodeLabels?.run(signal, () => this.#loop.wake());
    try {
      await Promise.race([this.#reconcile(signal), this.#crashed.promise]);
    } catch (error) {
      if (error !== signal.reason) throw error;
    }
  }

  /** `expiry` is the lease for the keys that a finished job leaves behind. */
  async close(force: AbortSignal, expiry = 0n): Promise<void> {
    await Promise.all([
      this.#candidates.follow([]),
      this.#session?.close(force, { hasDrained: true, expiry }),
    ]);
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#checkMachine(signal);
      const ip =
        this.#addresses === undefined ? this.#deps.config.ip : await this.#choose(this.#addresses, signal);
      signal.throwIfAborted();
      this.#firstIp.resolve(ip);
      if (ip !== undefined) await this.#checkOwner(ip, signal);
      await this.#checkRestored(signal);
      // The next session applies the config with the new variables. Unchanged entries keep running.
      if (this.#deps.nodeLabels?.takeOutdated()) await this.#endSession(signal);
      if (ip !== this.#session?.ip) await this.#switchTo(ip, signal);
      else {
        await this.#save();
        this.#logConditions();
        await this.#loop.pause(untilGridMs(this.#deps.clock, MACHINE_POLL_MS), signal);
      }
    }
  }

  async #checkMachine(signal: AbortSignal): Promise<void> {
    const fingerprint = this.#deps.machine.fingerprint();
    const stored = this.#stored.content;
    if (stored.machine === undefined || !isOtherMachine(stored.machine, fingerprint)) {
      this.#stored.content = { ...stored, machine: mergeFingerprints(stored.machine, fingerprint) };
      return;
    }
    await this.#renewIds(signal);
    this.#stored.content = { machine: fingerprint, idSalt: this.#stored.content.idSalt };
    this.#cloned = problem("another-machine", { ip: stored.ip });
  }

  /** Detects a clone with the fingerprint of the original, by its agent ID or its address. */
  async #checkOwner(ip: string, signal: AbortSignal): Promise<void> {
    const before = this.#stored.content.owner;
    const owner = { ip, address: this.#addresses && (this.#addresses.found?.address ?? before?.address) };
    if (before !== undefined && isOtherOwner(before, owner)) {
      await this.#renewIds(signal);
      this.#deps.log.info({ ...owner, before }, "file IDs renewed, because the agent ID or address changed");
    }
    this.#stored.content = { ...this.#stored.content, owner };
  }

  async #checkRestored(signal: AbortSignal): Promise<void> {
    const entries = this.#entriesAwaitingIds;
    if (entries === undefined) return;
    const atLeastOnce = new Set(entries.flatMap((entry) => (isExactlyOnce(entry) ? [] : entry.path)));
    // The positions topic did not go back in time. The merge finds a file's position by its ID, and a scan then notices other content.
    const followsPositions = ({ mirrored, entry }: Checkpoint) =>
      mirrored !== undefined && !atLeastOnce.has(entry);
    await this.#renewIds(signal, followsPositions);
    this.#deps.log.warn("file IDs renewed, because the data directory was restored from an earlier copy");
  }

  /** A clone keeps its offsets, but needs new IDs, or two hosts would send different lines with one `pos`. Ends the session. */
  async #renewIds(signal: AbortSignal, isExempt?: (checkpoint: Checkpoint) => boolean): Promise<void> {
    const { supervisor, checkpoints, random } = this.#deps;
    supervisor.renewIds();
    await this.#endSession(signal);
    supervisor.stopAll();
    await untilAborted(supervisor.settled(), { signal });
    checkpoints.renewIds(isExempt);
    this.#areIdsDurable = false;
    this.#stored.content = { ...this.#stored.content, idSalt: newFileId(random) };
    this.#beginTimeline();
  }

  #beginTimeline(): Timeline {
    const timeline = {
      id: newFileId(this.#deps.random),
      epoch: 0,
      parent: this.#stored.content.timeline?.id,
    };
    this.#stored.content = { ...this.#stored.content, timeline };
    return timeline;
  }

  async #choose(addresses: AddressCache, signal: AbortSignal): Promise<string | undefined> {
    const { clock, config } = this.#deps;
    const current = this.#stored.content.ip;
    if (isStandalone(config))
      return (
        (await untilAborted(addresses.poll(current), { signal })).address ?? config.machineName ?? hostname()
      );
    const keyState = this.#session?.config.keyState;
    if (keyState === "present" && !isSharedAddress(current ?? ""))
      this.#stored.content = { ...this.#stored.content, hadOwnConfig: true };
    // Keep an address that no longer routes to the store only if it has a config.
    const found = await untilAborted(addresses.poll(keyState === "none" ? undefined : current), { signal });
    const shared = this.#stored.content.hadOwnConfig ? undefined : found.shared;
    await this.#candidates.follow([found.address ?? [], shared ?? []].flat().filter((ip) => ip !== current));
    // Otherwise the agent would ship its first lines under an identity that it is about to drop.
    const hasChoice = this.#session === undefined && (current ?? found.shared) !== undefined;
    const endMs = clock.monotonicMs() + STORE_GRACE_MS;
    while (hasChoice && !this.#candidates.isComplete && !signal.aborted && clock.monotonicMs() < endMs)
      await this.#loop.pause(endMs - clock.monotonicMs(), signal);
    return chooseIdentity(this.#facts(found));
  }

  #facts(found: Addresses): IdentityFacts {
    return {
      ...found,
      current: this.#stored.content.ip,
      keyState: this.#session?.config.keyState ?? "unknown",
      candidates: this.#candidates.known,
    };
  }

  async #switchTo(ip: string | undefined, signal: AbortSignal): Promise<void> {
    const { config, log } = this.#deps;
    const before = this.#stored.content.ip;
    const candidate = this.#candidates.known.get(ip ?? "");
    if (config.ip === "auto" && before !== undefined && ip !== before)
      log.info({ ip, before }, "agent ID changed");
    await this.#endSession(signal);
    if (ip === undefined) {
      this.#stored.content = { ...this.#stored.content, ip };
      return;
    }
    if (candidate?.kind === "valid") await this.#saveAsLastGood(candidate.config);
    const sender = config.ip === "auto" ? this.#stored.adopt(ip) : { ip, partitionBy: ip };
    const timeline = this.#stored.content.timeline ?? this.#beginTimeline();
    await this.#save();
    const salted = { ...sender, idSalt: this.#stored.content.idSalt };
    this.#session = isStandalone(config)
      ? new StandaloneSession(salted, this.#deps)
      : new Session(salted, this.#deps, {
          onChange: () => this.#loop.wake(),
          onResync: () => this.#candidates.resync(),
          restores: this.#newRestoreDetector(ip, timeline),
        });
    this.#session.run().catch(this.#crashed.reject);
  }

  #newRestoreDetector(ip: string, timeline: Timeline): RestoreDetector | undefined {
    const { keys, hasFleet } = hostOf(ip, this.#deps);
    if (!hasFleet) return undefined;
    return new RestoreDetector({
      ...this.#deps,
      key: epochsKey(keys),
      timeline,
      save: (next) => {
        this.#stored.content = { ...this.#stored.content, timeline: next };
        return this.#save();
      },
      onRestored: () => this.#loop.wake(),
    });
  }

  /** The store may become unavailable, or the value invalid, before the new session has read it. */
  async #saveAsLastGood(lastGood: LastGood): Promise<void> {
    const { disk, config, log } = this.#deps;
    try {
      await lastGoodFile(disk, dataPath(config.dataDir, "lastGood")).write(lastGood);
    } catch (error) {
      log.debug({ reason: errorMessage(error) }, "cannot save the last good config, the session will retry");
    }
  }

  async #endSession(signal: AbortSignal): Promise<void> {
    await this.#session?.close(signal);
    this.#session = undefined;
  }

  /** Saves the identity only once the new ids are durable, so a crash before that renews them again. False if it is not saved. */
  async #save(): Promise<boolean> {
    const { checkpoints } = this.#deps;
    if (!this.#areIdsDurable) await checkpoints.persisted();
    this.#areIdsDurable ||= checkpoints.failure === undefined;
    return this.#areIdsDurable && (await this.#stored.save());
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
async function openNodeLabels({ config, ...deps }: SessionDeps): Promise<SessionDeps["nodeLabels"]> {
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

/** Caches the machine's addresses, and looks up routes again when they may have changed. */
class AddressCache {
  readonly #deps: SessionDeps;
  #last: { readonly found: Addresses; readonly interfaces: string; readonly atMs: number } | undefined;

  constructor(deps: SessionDeps) {
    this.#deps = deps;
  }

  /** From the last poll. */
  get found(): Addresses | undefined {
    return this.#last?.found;
  }

  async poll(identity: string | undefined): Promise<Addresses> {
    const { machine, config, clock } = this.#deps;
    const interfaces = machine.addresses().join();
    const atMs = clock.monotonicMs();
    const last = this.#last;
    if (
      last?.found.address !== undefined &&
      last.interfaces === interfaces &&
      atMs - last.atMs < ROUTES_AGE_MAX_MS
    )
      return last.found;
    const found = await findAddresses(machine, config.store.endpoints, identity);
    this.#last = { found, interfaces, atMs };
    return found;
  }
}

import { hostname } from "node:os";
import { untilAborted } from "../../../base/async/abort.ts";
import type { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import { isStandalone } from "../../../conf/agent/config.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import { epochsKey } from "../../../conf/fleet/keys.ts";
import type { Sender } from "../../inputs/task.ts";
import type { SinkControls } from "../../runtime/sink-runtimes.ts";
import { newFileId } from "../../state/checkpoints/checkpoint.ts";
import { dataPath } from "../../state/data-files.ts";
import { type LastGood, lastGoodFile } from "../config/last-good.ts";
import { STORE_GRACE_MS } from "../config/remote-config.ts";
import { type ControlDeps, hostOf } from "../control-deps.ts";
import type { KeyState } from "../status/config-state.ts";
import { Candidates } from "./candidates.ts";
import { chooseIdentity, type IdentityFacts, identityConditions } from "./choose-identity.ts";
import { isOtherOwner, ownerOfLastGood } from "./id-owner.ts";
import {
  type Addresses,
  findAddresses,
  isOtherMachine,
  isSharedAddress,
  mergeFingerprints,
} from "./machine.ts";
import { RestoreDetector } from "./restore-detector.ts";
import { StoredIdentity, type Timeline } from "./stored-identity.ts";

/** How long routes are cached while the interfaces are unchanged. A lookup may involve DNS. */
const ROUTES_AGE_MAX_MS = 60_000;

/** The session under the current agent ID, if there is one. */
type CurrentSession = { readonly config: { readonly keyState: KeyState } } | undefined;

/** What a session needs of its agent ID. */
export interface AdoptedId {
  readonly sender: Sender;
  /** Undefined if the host's keys don't follow the fleet's layout. */
  readonly restores: RestoreDetector | undefined;
}

/** Decides which agent ID this host has, and whether the file IDs in its data directory are its own. */
export class AgentIdentity {
  readonly #deps: ControlDeps;
  readonly #stored: StoredIdentity;
  readonly #candidates: Candidates;
  readonly #addresses: AddressCache | undefined;
  readonly #loop: Wakeable;
  /** Set if the data folder was cloned from another machine. */
  #cloned: Condition | undefined;
  /** The checkpoints, while their new file IDs are not durable. */
  #unsavedIds: SinkControls["checkpoints"] | undefined;

  private constructor(deps: ControlDeps, stored: StoredIdentity, loop: Wakeable) {
    this.#deps = deps;
    this.#stored = stored;
    this.#loop = loop;
    this.#candidates = new Candidates(deps, () => loop.wake());
    this.#addresses = deps.config.ip === "auto" ? new AddressCache(deps) : undefined;
  }

  /** `loop` is woken when a decision may have changed. Throws CodedError "EVERSION" if a newer agent wrote the identity file. */
  static async open(deps: ControlDeps, loop: Wakeable): Promise<AgentIdentity> {
    const stored = await StoredIdentity.open({ disk: deps.disk, dataDir: deps.config.dataDir }, deps.log);
    const { ip, owner = (await ownerOfLastGood(deps)) ?? (ip === undefined ? undefined : { ip }) } =
      stored.content;
    stored.content = { ...stored.content, owner };
    return new AgentIdentity(deps, stored, loop);
  }

  /** With `ip: auto`, the machine's address. */
  get address(): string | undefined {
    return this.#addresses?.found?.address;
  }

  conditions(session: CurrentSession): readonly Condition[] {
    const found = this.#addresses?.found;
    return [
      found === undefined || isStandalone(this.#deps.config)
        ? []
        : identityConditions(this.#facts(found, session)),
      this.#cloned ?? [],
      this.#stored.conditions,
    ].flat();
  }

  /** Detects a data directory that was cloned from another machine. */
  async checkMachine(renewIds: () => Promise<void>): Promise<void> {
    const fingerprint = this.#deps.machine.fingerprint();
    const stored = this.#stored.content;
    if (stored.machine === undefined || !isOtherMachine(stored.machine, fingerprint)) {
      this.#stored.content = { ...stored, machine: mergeFingerprints(stored.machine, fingerprint) };
      return;
    }
    await renewIds();
    this.#stored.content = { machine: fingerprint, idSalt: this.#stored.content.idSalt };
    this.#cloned = problem("another-machine", { ip: stored.ip });
  }

  /** Detects a clone with the fingerprint of the original, by its agent ID or its address. */
  async checkOwner(ip: string, renewIds: () => Promise<void>): Promise<void> {
    const before = this.#stored.content.owner;
    const owner = { ip, address: this.#addresses && (this.#addresses.found?.address ?? before?.address) };
    if (before !== undefined && isOtherOwner(before, owner)) {
      await renewIds();
      this.#deps.log.info({ ...owner, before }, "file IDs renewed, because the agent ID or address changed");
    }
    this.#stored.content = { ...this.#stored.content, owner };
  }

  /** Call this when the checkpoints have new file IDs. */
  idsRenewed(checkpoints: SinkControls["checkpoints"]): void {
    this.#unsavedIds = checkpoints;
    this.#stored.content = { ...this.#stored.content, idSalt: newFileId(this.#deps.random) };
    this.#beginTimeline();
  }

  /** Undefined while the machine has no address. */
  async choose(session: CurrentSession, signal: AbortSignal): Promise<string | undefined> {
    const { clock, config } = this.#deps;
    const addresses = this.#addresses;
    if (addresses === undefined) return config.ip;
    const current = this.#stored.content.ip;
    if (isStandalone(config))
      return (
        (await untilAborted(addresses.poll(current), { signal })).address ?? config.machineName ?? hostname()
      );
    const keyState = session?.config.keyState;
    if (keyState === "present" && !isSharedAddress(current ?? ""))
      this.#stored.content = { ...this.#stored.content, hadOwnConfig: true };
    // Keep an address that no longer routes to the store only if it has a config.
    const found = await untilAborted(addresses.poll(keyState === "none" ? undefined : current), { signal });
    const shared = this.#stored.content.hadOwnConfig ? undefined : found.shared;
    await this.#candidates.follow([found.address ?? [], shared ?? []].flat().filter((ip) => ip !== current));
    // Otherwise the agent would ship its first lines under an identity that it is about to drop.
    const hasChoice = session === undefined && (current ?? found.shared) !== undefined;
    const endMs = clock.monotonicMs() + STORE_GRACE_MS;
    while (hasChoice && !this.#candidates.isComplete && !signal.aborted && clock.monotonicMs() < endMs)
      await this.#loop.pause(endMs - clock.monotonicMs(), signal);
    return chooseIdentity(this.#facts(found, session));
  }

  /** Takes the result of `choose()`, and saves it once the session of the previous ID has ended. */
  async switchTo(ip: string | undefined, endSession: () => Promise<void>): Promise<AdoptedId | undefined> {
    const { config, log } = this.#deps;
    const before = this.#stored.content.ip;
    const candidate = this.#candidates.known.get(ip ?? "");
    if (config.ip === "auto" && before !== undefined && ip !== before)
      log.info({ ip, before }, "agent ID changed");
    await endSession();
    if (ip === undefined) {
      this.#stored.content = { ...this.#stored.content, ip };
      return undefined;
    }
    if (candidate?.kind === "valid") await this.#saveAsLastGood(candidate.config);
    const sender = config.ip === "auto" ? this.#stored.adopt(ip) : { ip, partitionBy: ip };
    const timeline = this.#stored.content.timeline ?? this.#beginTimeline();
    await this.save();
    return {
      sender: { ...sender, idSalt: this.#stored.content.idSalt },
      restores: this.#newRestoreDetector(ip, timeline),
    };
  }

  /** Saves the identity only once the new ids are durable, so a crash before that renews them again. False if it is not saved. */
  async save(): Promise<boolean> {
    if (this.#unsavedIds !== undefined) await this.#unsavedIds.persisted();
    if (this.#unsavedIds?.failure !== undefined) return false;
    this.#unsavedIds = undefined;
    return await this.#stored.save();
  }

  /** The store may have been replaced. */
  resync(): void {
    this.#candidates.resync();
  }

  close(): Promise<void> {
    return this.#candidates.follow([]);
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

  #facts(found: Addresses, session: CurrentSession): IdentityFacts {
    return {
      ...found,
      current: this.#stored.content.ip,
      keyState: session?.config.keyState ?? "unknown",
      candidates: this.#candidates.known,
    };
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
        return this.save();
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
}

/** Caches the machine's addresses, and looks up routes again when they may have changed. */
class AddressCache {
  readonly #deps: ControlDeps;
  #last: { readonly found: Addresses; readonly interfaces: string; readonly atMs: number } | undefined;

  constructor(deps: ControlDeps) {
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

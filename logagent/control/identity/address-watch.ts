import type { Addresses } from "./machine.ts";
import { findAddresses } from "./machine.ts";
import type { MemberDeps } from "./member-deps.ts";

/** How long routes are cached while the interfaces are unchanged. A lookup may involve DNS. */
const ROUTES_AGE_MAX_MS = 60_000;

/** Caches the machine's addresses, and looks up routes again when they may have changed. */
export class AddressCache {
  readonly #deps: MemberDeps;
  #last: { readonly found: Addresses; readonly interfaces: string; readonly atMs: number } | undefined;

  constructor(deps: MemberDeps) {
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

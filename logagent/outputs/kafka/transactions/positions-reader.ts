import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Cluster } from "../../../../kafka/cluster/cluster.ts";
import { requestLeader } from "../../../../kafka/cluster/leader-request.ts";
import { Retrier } from "../../../../kafka/cluster/retrier.ts";
import { DeliveryError } from "../../../../kafka/delivery-error.ts";
import { CODES } from "../../../../kafka/error-codes.ts";
import { protocolError } from "../../../../kafka/errors.ts";
import type { Api, SendTarget } from "../../../../kafka/protocol/api.ts";
import { FETCH, type Fetched, LIST_OFFSETS } from "../../../../kafka/protocol/fetch.ts";
import type { HasErrorCode } from "../../../../kafka/protocol/transactions.ts";
import { committedRecords } from "../../../../kafka/records/committed-records.ts";
import type { SinkDeps } from "../../options.ts";
import type { Position } from "../../output.ts";
import { authorizationError } from "./positions-topic.ts";

const FETCH_BYTES_MAX = 1024 * 1024;
const FETCH_WAIT_MS = 200;
/** Allows for a leader change. */
const RETRY_TIMEOUT_MS = 5_000;
/** A read that makes no progress for this long fails, so that the status shows the reason. */
const STALLED_MS = 10_000;

/** A minimal `read_committed` consumer of the positions partition. Methods reject with DeliveryError. */
export class PositionsReader {
  readonly #cluster: Cluster;
  readonly #target: SendTarget;
  readonly #deps: SinkDeps;
  readonly #signal: AbortSignal;
  readonly #what: string;

  constructor(context: {
    readonly cluster: Cluster;
    readonly target: SendTarget;
    readonly deps: SinkDeps;
    readonly signal: AbortSignal;
  }) {
    this.#cluster = context.cluster;
    this.#target = context.target;
    this.#deps = context.deps;
    this.#signal = context.signal;
    this.#what = `Cannot read the positions topic ${context.target.topic}`;
  }

  async offsetOf(edge: "start" | "end"): Promise<number> {
    return (await this.#requestLeader(LIST_OFFSETS, { ...this.#target, edge })).offset;
  }

  /** Returns the last committed value of each key with the prefix. The log is known to reach offset `endMin`. */
  async read(prefix: Uint8Array, endMin: number): Promise<readonly Position[]> {
    const { clock } = this.#deps;
    // Not the last stable offset: another agent's open transaction would hide our later commits (KAFKA-10167).
    const end = await this.offsetOf("end");
    if (end < endMin) {
      this.#cluster.invalidateLeader(this.#target);
      throw this.#error("STALE_LEADER", `the leader's log ends at offset ${end}, expected ${endMin} or more`);
    }
    const found = new Map<string, Position>();
    let advancedAtMs = clock.monotonicMs();
    for (let offset = await this.offsetOf("start"); offset < end;) {
      const request = { ...this.#target, offset, bytesMax: FETCH_BYTES_MAX, waitMs: FETCH_WAIT_MS };
      const { changes, nextOffset = offset } = await this.#decode(await this.#requestLeader(FETCH, request));
      for (const { key, value } of changes) {
        if (Buffer.compare(key.subarray(0, prefix.length), prefix) !== 0) continue;
        // Copy, so that the response buffer can be collected.
        const name = Buffer.from(key).toString("latin1");
        if (value === undefined) found.delete(name);
        else found.set(name, { key: Buffer.from(key), value: Buffer.from(value) });
      }
      if (nextOffset > offset) [offset, advancedAtMs] = [nextOffset, clock.monotonicMs()];
      else if (clock.monotonicMs() - advancedAtMs >= STALLED_MS) throw this.#stalled(offset);
    }
    return [...found.values()];
  }

  async #decode(fetched: Fetched): ReturnType<typeof committedRecords> {
    try {
      return await committedRecords(fetched);
    } catch (cause) {
      throw new DeliveryError(errorCode(cause) ?? "EKAFKABATCH", `${this.#what}: ${errorMessage(cause)}`, {
        remedy: "wait",
        problemCode: "positions-topic-unusable",
        cause,
      });
    }
  }

  #requestLeader<Request extends SendTarget, Response extends HasErrorCode>(
    api: Api<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const retrier = new Retrier(this.#deps, RETRY_TIMEOUT_MS);
    const errorOf = (code: number) => this.#refusal(code);
    return requestLeader(api, request, { cluster: this.#cluster, retrier, signal: this.#signal, errorOf });
  }

  #refusal(code: number): DeliveryError {
    if (code === CODES.TOPIC_AUTHORIZATION_FAILED) return authorizationError(this.#target.topic);
    if (code === CODES.OFFSET_NOT_AVAILABLE)
      return this.#error("OFFSET_NOT_AVAILABLE", "the new leader does not know the end offset yet");
    if (code === CODES.OFFSET_OUT_OF_RANGE)
      return this.#error("OFFSET_OUT_OF_RANGE", "the log was truncated during the read");
    return protocolError(code, this.#what);
  }

  #stalled(offset: number): DeliveryError {
    return this.#error(
      "OPEN_TRANSACTION",
      `a transaction is open at offset ${offset}. The brokers abort it when it times out. If this persists, run kafka-transactions.sh find-hanging`,
    );
  }

  #error(code: string, why: string): DeliveryError {
    return new DeliveryError(code, `${this.#what}: ${why}`, { remedy: "retry" });
  }
}

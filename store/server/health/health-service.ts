import { GRPC_CODE } from "../../proto/errors.ts";
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus,
  HealthListResponse,
} from "../../proto/gen/health.ts";
import { CallError, decodeRequest, type Handler, type ServiceTable } from "../rpc/service.ts";

/** The empty name means the whole server. As in etcd, no other service name is known. */
const WHOLE_SERVER = "";

/** The server's gRPC health status, with change notification. */
export class ServingState {
  #isServing = true;
  readonly #listeners = new Set<() => void>();

  get isServing(): boolean {
    return this.#isServing;
  }

  /** Switches to NOT_SERVING, at shutdown. */
  stop(): void {
    this.#isServing = false;
    for (const listener of this.#listeners) listener();
  }

  /** Resolves on the next change, or when the signal aborts. */
  changed(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        this.#listeners.delete(done);
        signal.removeEventListener("abort", done);
        resolve();
      };
      if (signal.aborted) return resolve();
      this.#listeners.add(done);
      signal.addEventListener("abort", done, { once: true });
    });
  }
}

/** The gRPC health service (grpc.health.v1), for probes and load balancers. */
export function healthService(serving: ServingState): ServiceTable {
  const now = () => ({
    status: serving.isServing
      ? HealthCheckResponse_ServingStatus.SERVING
      : HealthCheckResponse_ServingStatus.NOT_SERVING,
  });
  return new Map<string, Handler>([
    [
      "/grpc.health.v1.Health/Check",
      {
        kind: "unary",
        call: async (bytes) => {
          const { service } = decodeRequest(HealthCheckRequest, bytes);
          if (service !== WHOLE_SERVER) throw new CallError(GRPC_CODE.notFound, "unknown service");
          return HealthCheckResponse.encode(now()).finish();
        },
      },
    ],
    [
      "/grpc.health.v1.Health/List",
      {
        kind: "unary",
        call: async () => HealthListResponse.encode({ statuses: { [WHOLE_SERVER]: now() } }).finish(),
      },
    ],
    [
      "/grpc.health.v1.Health/Watch",
      {
        kind: "stream",
        call: async (requests, respond, { signal }) => {
          for await (const bytes of requests) {
            const { service } = decodeRequest(HealthCheckRequest, bytes);
            const isKnown = service === WHOLE_SERVER;
            const unknown = { status: HealthCheckResponse_ServingStatus.SERVICE_UNKNOWN };
            while (!signal.aborted) {
              await respond(HealthCheckResponse.encode(isKnown ? now() : unknown).finish());
              await serving.changed(signal);
            }
          }
        },
      },
    ],
  ]);
}

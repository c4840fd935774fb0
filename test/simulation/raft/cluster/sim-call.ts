import { CodedError } from "../../../../base/errors.ts";
import type { CallMember } from "../../../../store/server/peers/call-member.ts";
import type { PeerNetwork, SimTransport } from "./sim-transport.ts";

/** The time until a broken connection is detected. */
const DETECTION_MS = 5;

/** Member-to-member calls outside Raft, sent over the simulated network with a timeout. */
export function simCalls(peers: PeerNetwork, from: SimTransport): CallMember {
  return ({ peerUrls }, call, { timeoutMs, signal }) =>
    new Promise((resolve, reject) => {
      const to = peers.findAt(peerUrls);
      if (signal.aborted) return reject(signal.reason);
      if (to === undefined) return reject(broken("nobody listens there"));
      const { network } = peers;
      const end = (settle: () => void) => {
        from.process.cancel(timer);
        signal.removeEventListener("abort", onAbort);
        unsubscribe();
        settle();
      };
      const onBroken = () => {
        from.process.after(DETECTION_MS, () => end(() => reject(broken("the connection broke"))));
      };
      const onAbort = () => end(() => reject(signal.reason));
      const timer = from.process.after(timeoutMs, () => end(() => reject(broken("no answer in time"))));
      const unsubscribe = to.process.onEnd(onBroken);
      signal.addEventListener("abort", onAbort, { once: true });
      const respond = (settle: () => void) => network.sendInOrder(to, from, () => end(settle), onBroken);
      network.sendInOrder(
        from,
        to,
        () => {
          to.handleCall(call, { signal: new AbortController().signal }).then(
            (bytes) => respond(() => resolve(bytes)),
            (error: unknown) => respond(() => reject(error)),
          );
        },
        onBroken,
      );
    });
}

function broken(why: string): CodedError {
  return new CodedError("EPEERCALL", `Cannot ask a member: ${why}`);
}

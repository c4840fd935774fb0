import { Counter, Gauge, type Registry } from "prom-client";
import type { PeerCounters } from "../../peer/peer-context.ts";
import { idText } from "../../raft/id-text.ts";

/** The part of the transport that the metrics read. */
export interface MeasuredTransport {
  isActive(id: bigint): boolean;
  counters(): ReadonlyMap<bigint, Readonly<PeerCounters>>;
}

/**
 * Per-peer network metrics with etcd's names (server/etcdserver/api/rafthttp/metrics.go). A removed peer's series
 * disappear.
 */
export function registerPeerMetrics(
  registry: Registry,
  { memberId, transport }: { readonly memberId: bigint; readonly transport: MeasuredTransport },
): void {
  const Local = idText(memberId);
  const to = (id: string) => ({ To: id });
  const from = (id: string) => ({ From: id });
  const between = (id: string) => ({ Local, Remote: id });

  const total = <Label extends string>(
    name: string,
    help: string,
    labels: (id: string) => Record<Label, string>,
    read: (counters: Readonly<PeerCounters>) => number,
  ) => {
    new Counter<Label>({
      name,
      help,
      labelNames: Object.keys(labels("")) as Label[],
      registers: [registry],
      collect() {
        this.reset();
        for (const [id, counters] of transport.counters()) this.inc(labels(idText(id)), read(counters));
      },
    });
  };

  new Gauge({
    name: "etcd_network_active_peers",
    help: "1 if this member can send messages to the peer, otherwise 0.",
    labelNames: ["Local", "Remote"],
    registers: [registry],
    collect() {
      this.reset();
      for (const id of transport.counters().keys()) {
        this.set(between(idText(id)), transport.isActive(id) ? 1 : 0);
      }
    },
  });
  new Gauge({
    name: "logstore_peer_round_trip_seconds",
    help: "Latest round-trip time to the peer. Omitted until the first measurement.",
    labelNames: ["To"],
    registers: [registry],
    collect() {
      this.reset();
      for (const [id, { roundTripMs }] of transport.counters()) {
        if (roundTripMs > 0) this.set(to(idText(id)), roundTripMs / 1_000);
      }
    },
  });
  total(
    "etcd_network_disconnected_peers_total",
    "Lost connections to the peer.",
    between,
    (counters) => counters.disconnects,
  );
  total(
    "etcd_network_peer_sent_bytes_total",
    "Bytes sent to the peer, including snapshots.",
    to,
    (counters) => counters.sentBytes,
  );
  total(
    "etcd_network_peer_received_bytes_total",
    "Bytes received from the peer.",
    from,
    (counters) => counters.receivedBytes,
  );
  total(
    "etcd_network_peer_sent_failures_total",
    "Messages dropped because the peer was unreachable or too slow.",
    to,
    (counters) => {
      return counters.droppedMessages;
    },
  );
  total(
    "etcd_network_snapshot_send_success",
    "Snapshots sent to the peer and accepted.",
    to,
    (counters) => counters.snapshotsSent,
  );
  total("etcd_network_snapshot_send_failures", "Failed snapshot transfers to the peer.", to, (counters) => {
    return counters.snapshotSendFailures;
  });
  total(
    "etcd_network_snapshot_receive_success",
    "Snapshots received from the peer and accepted.",
    from,
    (counters) => {
      return counters.snapshotsReceived;
    },
  );
  total(
    "etcd_network_snapshot_receive_failures",
    "Failed snapshot transfers from the peer.",
    from,
    (counters) => {
      return counters.snapshotReceiveFailures;
    },
  );
}

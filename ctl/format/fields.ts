import type { Header, KeyValue } from "../../store/client/types.ts";
import {
  type EndpointHash,
  type EndpointStatus,
  type Format,
  type FormatOptions,
  leaseHex,
  NO_HEADER,
  writeResponse,
} from "./format.ts";
import { formatDuration, goQuote } from "./go-text.ts";

type KeyFormat = Pick<Format, "get" | "put" | "del" | "txn" | "watch">;
type LeaseFormat = Pick<Format, "grant" | "revoke" | "keepAlive" | "timeToLive" | "leases">;

/** etcdctl has no `fields` output for these either. */
type FieldsFormat = Omit<
  Format,
  "memberAdd" | "memberChanged" | "moveLeader" | "downgrade" | "authStatus" | "userGet" | "userList"
>;

/** The `fields` format: one `"Name" : value` per line. */
export function fieldsFormat(options: FormatOptions): FieldsFormat {
  const writer = fieldsWriter(options);
  const { field, text, head, gap, memberId } = writer;
  const format: FieldsFormat = {
    ...keyFields(writer, () => format),
    ...leaseFields(writer),
    ...roleFields(writer, options),
    memberList: (result) => {
      head(result.header);
      for (const member of result.members) {
        field("ID", memberId(member.id));
        text("Name", member.name);
        for (const url of member.peerUrls) text("PeerURL", url);
        for (const url of member.clientUrls) text("ClientURL", url);
        field("IsLearner", member.isLearner);
        gap();
      }
    },
    alarms: (result) => {
      head(result.header ?? NO_HEADER);
      for (const alarm of result.alarms) {
        field("MemberID", memberId(alarm.memberId));
        field("AlarmType", alarm.type);
        gap();
      }
    },
    endpointHealth: (list) => {
      for (const one of list) {
        text("Endpoint", one.endpoint);
        field("Health", one.healthy);
        field("Took", formatDuration(one.tookMs));
        field("Error", one.error);
        gap();
      }
    },
    endpointStatus: (list) => {
      for (const one of list) writeStatus(writer, one);
    },
    endpointHash: (list) => {
      for (const one of list) writeHash(writer, one);
    },
  };
  return format;
}

/** `format` writes the nested responses of a transaction. */
function keyFields({ field, head, keyValue }: FieldsWriter, format: () => KeyFormat): KeyFormat {
  return {
    get: (result) => {
      head(result.header);
      for (const kv of result.kvs) keyValue("", kv);
      field("More", result.more);
      field("Count", result.count);
    },
    put: (result) => {
      head(result.header);
      if (result.prevKv !== undefined) keyValue("Prev", result.prevKv);
    },
    del: (result) => {
      head(result.header);
      field("Deleted", result.deleted);
      for (const kv of result.prevKvs) keyValue("Prev", kv);
    },
    txn: (result) => {
      head(result.header);
      field("Succeeded", result.succeeded);
      for (const response of result.responses) writeResponse(format(), response);
    },
    watch: (result) => {
      head(result.header);
      for (const event of result.events) {
        field("Type", event.type === "delete" ? "DELETE" : "PUT");
        if (event.prevKv !== undefined) keyValue("Prev", event.prevKv);
        keyValue("", event.kv);
      }
    },
  };
}

function leaseFields({ field, text, head, leaseId }: FieldsWriter): LeaseFormat {
  return {
    grant: (result) => {
      head(result.header);
      field("ID", leaseId(result.id));
      field("TTL", result.ttlSeconds);
    },
    revoke: (_, result) => head(result.header),
    keepAlive: (result) => {
      head(result.header);
      field("ID", leaseId(result.id));
      field("TTL", result.ttlSeconds);
    },
    timeToLive: (result) => {
      head(result.header);
      field("ID", leaseId(result.id));
      field("TTL", result.ttlSeconds);
      field("GrantedTTL", result.grantedTtlSeconds);
      for (const key of result.keys) text("Key", key);
    },
    leases: (result) => {
      head(result.header);
      for (const id of result.ids) field("ID", leaseId(id));
    },
  };
}

function roleFields(
  { field, text, head }: FieldsWriter,
  { out }: FormatOptions,
): Pick<Format, "authChanged" | "roleGet" | "roleList"> {
  return {
    authChanged: (result) => head(result.header),
    roleGet: (_, result) => {
      head(result.header);
      for (const { type, key, rangeEnd } of result.permissions) {
        // etcdctl prints a second space here.
        field("PermType", ` ${type}`);
        text("Key", key);
        text("RangeEnd", rangeEnd);
      }
    },
    roleList: (result) => {
      head(result.header);
      out(`"Roles" :${result.names.map((name) => ` ${goQuote(Buffer.from(name))}`).join("")}\n`);
    },
  };
}

function writeStatus({ field, text, head, gap }: FieldsWriter, { endpoint, status }: EndpointStatus): void {
  head(status.header);
  text("Version", status.version);
  text("StorageVersion", status.storageVersion);
  field("DBSize", status.dbSize);
  field("DBSizeInUse", status.dbSizeInUse);
  field("DBSizeQuota", status.dbSizeQuota);
  field("Leader", status.leader);
  field("IsLearner", status.isLearner);
  field("RaftIndex", status.raftIndex);
  field("RaftAppliedIndex", status.raftAppliedIndex);
  field("Errors", `[${status.errors.join(" ")}]`);
  text("Endpoint", endpoint);
  text("DowngradeTargetVersion", status.downgrade?.targetVersion ?? "");
  field("DowngradeEnabled", status.downgrade?.enabled ?? false);
  gap();
}

function writeHash({ field, text, head, gap }: FieldsWriter, { endpoint, hash }: EndpointHash): void {
  head(hash.header);
  text("Endpoint", endpoint);
  field("Hash", hash.hash);
  field("HashRevision", hash.hashRevision);
  gap();
}

export interface FieldsWriter {
  /** `"Name" : value` */
  readonly field: (name: string, value: unknown) => void;
  /** `"Name" : "text"`, quoted as Go does. */
  readonly text: (name: string, value: string | Uint8Array) => void;
  readonly head: (header: Header) => void;
  readonly keyValue: (prefix: "" | "Prev", kv: KeyValue) => void;
  /** The empty line after an item of a list. */
  readonly gap: () => void;
  readonly memberId: (id: bigint) => string;
  readonly leaseId: (id: bigint) => string;
}

export function fieldsWriter({ out, hex }: FormatOptions): FieldsWriter {
  const field = (name: string, value: unknown) => out(`"${name}" : ${String(value)}\n`);
  const text = (name: string, value: string | Uint8Array) => field(name, goQuote(Buffer.from(value)));
  const memberId = (id: bigint) => id.toString(hex ? 16 : 10);
  const leaseId = (id: bigint) => (hex ? leaseHex(id) : id.toString());
  const head = (header: Header) => {
    field("ClusterID", memberId(header.clusterId));
    field("MemberID", memberId(header.memberId));
    if (header.revision > 0) field("Revision", header.revision);
    field("RaftTerm", header.raftTerm);
  };
  const keyValue = (prefix: "" | "Prev", kv: KeyValue) => {
    text(`${prefix}Key`, kv.key);
    field(`${prefix}CreateRevision`, kv.createRevision);
    field(`${prefix}ModRevision`, kv.modRevision);
    field(`${prefix}Version`, kv.version);
    text(`${prefix}Value`, kv.value);
    field(`${prefix}Lease`, leaseId(kv.lease));
  };
  return { field, text, head, keyValue, gap: () => out("\n"), memberId, leaseId };
}

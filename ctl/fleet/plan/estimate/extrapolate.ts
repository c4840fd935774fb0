/** Scales the responses of a few hosts to all hosts that a change reaches. */
import { counted } from "../../../../base/text/format.ts";
import {
  ESTIMATE_NOTES,
  ESTIMATED_ENTRIES_MAX,
  type EstimateResponse,
  type HostEstimate,
  type PeriodVolume,
  shippedBytes,
  sumVolumes,
} from "../../../../conf/fleet/estimate-query.ts";
import { formatBytes } from "../../../format/go-text.ts";
import { byName, namedHosts } from "../../../format/text.ts";
import { type ChangedEntry, canEstimate, type EstimateQueries } from "./changed-entries.ts";

/** Above this relative standard error of the mean, the hosts differ too much for the sample. */
const ERROR_MAX = 0.1;
/** Fewer lines than this in the period make a rate a matter of chance. Its relative error is about 1/√n. */
const LINES_MIN = 100;

/** `-w json` prints this, so its fields are stable. */
export interface VolumeEstimate {
  readonly periodMs: number;
  readonly entries: readonly EntryEstimate[];
  /** Online hosts whose agents cannot estimate. */
  readonly tooOld: readonly string[];
  /** Hosts that were asked and gave no estimate. `reason` is a clause. */
  readonly failed: readonly { readonly ip: string; readonly reason: string }[];
  /** Why the queries failed, as a clause. */
  readonly failure?: string | undefined;
}

export interface EntryEstimate extends Pick<ChangedEntry, "group" | "path" | "action"> {
  /** The number of hosts that have this change. */
  readonly hosts: number;
  /** What the estimate rests on. `files` are those written in the period. */
  readonly sample: { readonly hosts: readonly string[]; readonly files: number; readonly bytes: number };
  /** For all hosts, in one period. Absent if no host gave an estimate. */
  readonly before?: PeriodVolume;
  readonly after?: PeriodVolume;
  /** Why the estimate is uncertain or absent. `text` is a clause. */
  readonly notes: readonly Note[];
}

interface Note {
  readonly code: string;
  readonly text: string;
}

type Sampled = HostEstimate & { readonly ip: string };

export function extrapolate(
  { entries, byHost }: EstimateQueries,
  {
    periodMs,
    responses,
    failure,
  }: Pick<VolumeEstimate, "periodMs" | "failure"> & {
    readonly responses: ReadonlyMap<string, EstimateResponse>;
  },
): VolumeEstimate {
  const samples = new Map(entries.map((entry) => [entry, [] as Sampled[]]));
  const failed: { ip: string; reason: string }[] = [];
  for (const [{ ip }, asked] of [...byHost].sort(([a], [b]) => byName(a.ip, b.ip))) {
    const response = responses.get(ip);
    if (response !== undefined && "result" in response)
      for (const [index, entry] of asked.slice(0, ESTIMATED_ENTRIES_MAX).entries()) {
        const estimate = response.result[index];
        if (estimate !== undefined) samples.get(entry)?.push({ ...estimate, ip });
      }
    else if (failure === undefined)
      failed.push({ ip, reason: response?.error ?? "it did not respond in time" });
  }
  const hosts = new Set(entries.flatMap((entry) => (entry.readsHostFiles ? entry.hosts : [])));
  return {
    periodMs,
    entries: [...samples]
      .map(([entry, sampled]) => entryEstimate(entry, sampled))
      .sort((a, b) => byName(a.group ?? "", b.group ?? "") || byName(a.path, b.path)),
    tooOld: [...hosts]
      .flatMap((host) => (host.status === undefined || canEstimate(host) ? [] : host.ip))
      .sort(byName),
    failed,
    failure,
  };
}

function entryEstimate(entry: ChangedEntry, sampled: readonly Sampled[]): EntryEstimate {
  const { group, path, action, hosts } = entry;
  const sum = (name: "files" | "sampledBytes") => sampled.reduce((total, one) => total + one[name], 0);
  const sample = { hosts: sampled.map(({ ip }) => ip), files: sum("files"), bytes: sum("sampledBytes") };
  const common = { group, path, action, hosts: hosts.length, sample };
  if (sampled.length === 0) return { ...common, notes: [whyAbsent(entry)] };
  const others = sampled.filter(({ ip }) => !entry.busiest.includes(ip));
  const standIns = new Set(others.length > 0 ? others : sampled);
  const weight = 1 + (hosts.length - sampled.length) / standIns.size;
  const scaled = (side: "before" | "after") =>
    sumVolumes(sampled.map((one) => sumVolumes([one[side]], standIns.has(one) ? weight : 1)));
  return {
    ...common,
    before: scaled("before"),
    after: scaled("after"),
    notes: [...fleetNotes(entry, { sampled, others }), ...hostNotes(sampled)],
  };
}

function whyAbsent({ readsHostFiles, asked, busiest, hosts }: ChangedEntry): Note {
  if (!readsHostFiles)
    return { code: "not-files", text: "journal, syslog and pod volume entries cannot be estimated" };
  if (asked.length + busiest.length > 0) return { code: "no-response", text: "no host gave an estimate" };
  return hosts.some(canEstimate)
    ? { code: "not-asked", text: "the change has more entries than the queried hosts can estimate" }
    : { code: "no-host", text: "its hosts are offline or too old" };
}

/** `others` are the sampled hosts without the busiest. */
function fleetNotes(
  { hosts, busiest }: ChangedEntry,
  { sampled, others }: Readonly<Record<"sampled" | "others", readonly Sampled[]>>,
): readonly Note[] {
  const notes: Note[] = [];
  const offline = hosts.filter(({ status }) => status === undefined).length;
  const unsampled = hosts.length - sampled.length;
  const missing = busiest.filter((ip) => !sampled.some((one) => one.ip === ip));
  const amounts = [
    others.map(({ after }) => shippedBytes(after)),
    others.map(({ before }) => shippedBytes(before)),
  ];
  const uneven = amounts.find((bytes) => relativeError(bytes, others.length + unsampled) > ERROR_MAX);
  const lines = sampled.reduce(
    (sum, { before, after }) => sum + Math.max(before.readLines, after.readLines),
    0,
  );
  if (missing.length > 0)
    notes.push({
      code: "no-busiest",
      text: `it lacks ${namedHosts(missing)} with a high load, so it may be too low`,
    });
  if (others.length === 0 && unsampled > 0)
    notes.push({ code: "only-busiest", text: "it rests on the busiest hosts alone, so it may be too high" });
  if (others.length === 1 && unsampled > 0)
    notes.push({ code: "one-host", text: "one host stands for the others, which may differ" });
  if (uneven !== undefined) {
    const [least, most] = [Math.min(...uneven), Math.max(...uneven)].map(formatBytes);
    notes.push({
      code: "hosts-differ",
      text: `the sampled hosts differ a lot, from ${least} to ${most} each`,
    });
  }
  if (lines < LINES_MIN)
    notes.push({
      code: "few-lines",
      text: `the sampled hosts have ${lines === 0 ? "no" : "few"} lines for this entry in the period${lines === 0 ? ", or an earlier entry ships its files" : ""}`,
    });
  if (offline > 0) notes.push({ code: "offline", text: `it includes ${counted(offline, "offline host")}` });
  return notes;
}

function hostNotes(sampled: readonly Sampled[]): readonly Note[] {
  const texts = new Map<string, string>(Object.entries(ESTIMATE_NOTES));
  return [...new Set(sampled.flatMap(({ notes }) => notes))].map((code) => {
    const ips = sampled.flatMap(({ ip, notes }) => (notes.includes(code) ? ip : []));
    const where = ips.length === sampled.length ? "" : `on ${namedHosts(ips)}, `;
    return { code, text: where + (texts.get(code) ?? code) };
  });
}

/** The standard error of the mean with the finite population correction, relative to the mean. */
function relativeError(values: readonly number[], population: number): number {
  const { length } = values;
  const mean = values.reduce((sum, value) => sum + value, 0) / length;
  if (length < 2 || mean === 0) return 0;
  const variance = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / (length - 1);
  return Math.sqrt((variance / length) * (1 - length / population)) / mean;
}

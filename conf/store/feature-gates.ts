import { parseGoBoolean } from "../schema/go-parse.ts";
import { UsageError } from "./command-line.ts";

/** The etcd 3.7 feature gates (features/etcd_features.go) that have an effect here, with etcd's defaults. */
const DEFAULT_GATES = { CompactHashCheck: false, InitialCorruptCheck: false };

/** Sets every gate above that is not named explicitly. Both are alpha in etcd. */
const ALL_ALPHA = "AllAlpha";

/** Accepted for compatibility with etcd. */
const GATES_WITHOUT_EFFECT: ReadonlySet<string> = new Set([
  "AllBeta",
  "FastLeaseKeepAlive",
  "LeaseCheckpoint",
  "LeaseCheckpointPersist",
  "PriorityRequest",
  "SetMemberLocalAddr",
  "StopGRPCServiceOnDefrag",
  "TxnModeWriteWithSharedBuffer",
]);

export type FeatureGates = typeof DEFAULT_GATES;

/** Parses `--feature-gates name=bool,…`. Throws UsageError with etcd's wording (pkg/featuregate). */
export function parseFeatureGates(text: string): FeatureGates {
  const given = parse(text);
  const gate = (name: keyof FeatureGates) => given.get(name) ?? given.get(ALL_ALPHA) ?? DEFAULT_GATES[name];
  return {
    CompactHashCheck: gate("CompactHashCheck"),
    InitialCorruptCheck: gate("InitialCorruptCheck"),
  };
}

/** The given gates that have no effect here. Throws like {@link parseFeatureGates}. */
export function gatesWithoutEffect(text: string): readonly string[] {
  return [...parse(text).keys()].filter((name) => GATES_WITHOUT_EFFECT.has(name));
}

function parse(text: string): ReadonlyMap<string, boolean> {
  const given = new Map<string, boolean>();
  for (const part of text.split(",").filter((pair) => pair !== "")) {
    const [name = "", ...rest] = part.split("=").map((side) => side.trim());
    const value = rest.join("=");
    if (rest.length === 0) throw refusal(text, `missing bool value for ${name}`);
    const isOn = parseGoBoolean(value);
    if (isOn === undefined) {
      const reason = `strconv.ParseBool: parsing ${JSON.stringify(value)}: invalid syntax`;
      throw refusal(text, `invalid value of ${name}=${value}, err: ${reason}`);
    }
    given.set(name, isOn);
  }
  for (const name of given.keys()) {
    if (!Object.hasOwn(DEFAULT_GATES, name) && name !== ALL_ALPHA && !GATES_WITHOUT_EFFECT.has(name)) {
      throw refusal(text, `unrecognized feature gate: ${name}`);
    }
  }
  return given;
}

function refusal(text: string, why: string): UsageError {
  return new UsageError(`invalid value ${JSON.stringify(text)} for flag -feature-gates: ${why}`);
}

import { FORMATS, type FormatName } from "../../../../ctl/format/format.ts";
import { type FullStep, type Parts, type Step, toFullStep } from "./steps.ts";

const signal = new AbortController().signal;

/** `lock` and `elect` print their key and then block. In JSON the key is base64 and contains the lease ID. */
const BLOCKING: Omit<FullStep, "line"> = {
  until: ({ stdout }) => stdout !== "",
  revokesLeases: true,
  same: (text) => text.replace(/"key":"cXVldWUv[^"]+"(.*"lease":)\d+/, '"key":"<key>"$1<id>'),
};

/** Every command in every format, as help-tree.test.ts checks. `-w` comes first, so that it never follows a `--`. */
export const EVERY_VERB: Parts = Object.fromEntries(
  FORMATS.map((format, index) => [
    `every verb as ${format}`,
    [...keys(format), ...cluster(index), ...logins(format), ...tools()]
      .map(toFullStep)
      .map((step) => ({ ...step, line: `-w ${format} ${step.line}` })),
  ]),
);

function keys(format: FormatName): Step[] {
  return [
    "put round/a 1",
    "put round/a 2 --prev-kv",
    "get round/ --prefix",
    "watch round/a --rev $REVISION --prev-kv -- false",
    { line: "txn", stdin: 'mod("round/a") > "0"\n\nput round/b 1\nget round/a\ndel round/none\n\n\n' },
    {
      line: "make-mirror $ENDPOINT --prefix round/a --dest-prefix round/copy",
      until: async ({ client }) => (await client.get("round/copy", { signal })).kv !== undefined,
    },
    "check perf --prefix round/",
    "check datascale --prefix round/",
    "lease grant 600",
    "put round/leased 1 --lease $LEASE",
    "lease list",
    "lease timetolive $LEASE --keys",
    "lease keep-alive $LEASE --once",
    // etcdctl revokes the lease, then fails and prints a Go struct.
    format === "protobuf"
      ? { line: "lease revoke $LEASE", differs: "tools", same: (text) => text.replace(/ \(&\{.*/, "") }
      : "lease revoke $LEASE",
    { line: "lock queue --ttl 600", ...BLOCKING },
    { line: "elect queue me", ...BLOCKING },
    "put round/led/1 leader",
    { line: "elect round/led --listen", ...BLOCKING },
    "del round/ --prefix --prev-kv",
    "compaction $REVISION --physical",
  ];
}

/** A member ID derives from the URL and the time in seconds, and cannot be reused. So each round uses its own URL. */
function cluster(round: number): Step[] {
  return [
    "endpoint health",
    "endpoint status",
    "endpoint hashkv",
    "alarm list",
    "alarm disarm",
    "defrag",
    "snapshot save $FILE",
    "move-leader $FIRST",
    "member list",
    `member add two --learner --peer-urls $PEER${round + 1}`,
    "member update $ADDED --peer-urls $PEER6",
    "member promote $ADDED",
    "member remove $ADDED",
    // logstore has no older version to downgrade to.
    { line: "downgrade validate 3.6", differs: "servers" },
    "downgrade enable 3.5",
    "downgrade cancel",
  ];
}

function logins(format: FormatName): Step[] {
  return [
    `role add ${format}`,
    `role grant-permission ${format} readwrite round/ --prefix`,
    `role get ${format}`,
    "role list",
    "user add root:secret",
    `user grant-role root ${format}`,
    "user get root",
    "user list",
    { line: "user passwd root --interactive=false", stdin: "other\n" },
    "auth enable",
    "auth status --user root:other",
    "auth disable --user root:other",
    `user revoke-role root ${format}`,
    `role revoke-permission ${format} round/ --prefix`,
    `role delete ${format}`,
    "user delete root",
    "role delete root",
  ];
}

function tools(): Step[] {
  return [
    "version",
    ...["help", "options", "completion bash"].map((line): Step => ({ line, differs: "tools" })),
  ];
}

import { after, before, suite, test } from "node:test";
import { inFormats, type Step, TwoTools, wrong } from "./two-tools.ts";

const TOUR: Readonly<Record<string, readonly Step[]>> = {
  "a verb may be cut short": [
    "p a 1",
    "pu b 2",
    "g a",
    "compact 2",
    "mem l",
    "le l",
    "al l",
    "end hash",
    "ro a r",
    "u l",
    "au s",
    "def",
  ],
  "a flag has many forms": [
    "get a -w=json",
    "get a -wjson",
    "-w json get a",
    "--write-out=json get a",
    "--rev 2 get a",
    "get a --rev 0x2",
    "--limit=1 --prefix=true get ''",
    "get '' --prefix --keys-only --keys-only=false",
    "get '' --prefix=T --keys-only=0 --keys-only",
    "get a --endpoints $ENDPOINT --endpoints=$ENDPOINT",
    "endpoint hashkv --endpoints $ENDPOINT --endpoints=$ENDPOINT",
    { line: "txn -i=false", stdin: "\nget a\n\n\n" },
    "put watch -- -v",
    "put help -- --help",
    "get watch",
    "get a --max-request-bytes 1000 --max-recv-bytes=1000",
  ],
  "get --stream": [
    ...inFormats("get '' --prefix --stream"),
    "get '' --prefix --stream --limit 1 -w json",
    "get none --stream -w json",
    "get a --stream --rev 1000",
  ],
  "the format protobuf": [
    ...[
      "put a 2 --prev-kv",
      "get a",
      "get none",
      "del b --prev-kv",
      "member list",
      "alarm list",
      "alarm disarm",
      "lease list",
      "lease timetolive 123",
    ].map((line) => `${line} -w protobuf`),
    { line: "txn -w protobuf", stdin: 'mod("a") > "0"\n\nput c 1\nget a\ndel help --prev-kv\n\n\n' },
    { line: "watch a --rev 1 -w protobuf", code: 1 },
    ...wrong("endpoint status -w protobuf"),
  ],
  defrag: ["defrag", "defrag -w json", "defrag --endpoints $ENDPOINT,$ENDPOINT"],
  "wrong usage of lock, elect and make-mirror": wrong(
    "lock",
    "elect",
    "elect a b c",
    "elect a",
    "elect a -l=false",
    "elect a b -l",
    "make-mirror",
    "make-mirror $ENDPOINT more",
    "make-mirror $ENDPOINT --dest-prefix a --no-dest-prefix",
  ),
};

suite("logctl takes the spellings that etcdctl takes", () => {
  let tools: TwoTools;
  before(async () => {
    tools = await TwoTools.start();
  });
  after(() => tools[Symbol.asyncDispose]());

  for (const [name, steps] of Object.entries(TOUR)) test(name, () => tools.compare(steps));
});

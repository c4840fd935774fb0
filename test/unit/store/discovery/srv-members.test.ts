import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../../base/errors.ts";
import { splitHostPort } from "../../../../base/net/address.ts";
import { membersBySrv } from "../../../../store/discovery/srv-members.ts";

const PLAIN = "_etcd-server._tcp.example.test";
const SECURE = "_etcd-server-ssl._tcp.example.test";
const ADDRESSES: Readonly<Record<string, string>> = {
  "a.example.test": "10.0.0.1",
  "alias.example.test": "10.0.0.1",
  "b.example.test": "10.0.0.2",
};

/** Runs membersBySrv() on fake DNS. A record is "host:port", and a string instead of a list is an error code. */
function find(
  own: string,
  records: Readonly<Record<string, readonly string[] | string>>,
  staysInDomain = false,
) {
  const resolve = async (name: string) => {
    const found = records[name] ?? "ENOTFOUND";
    if (typeof found === "string") throw new CodedError(found, "the query failed");
    return found.map(splitHostPort);
  };
  const lookup = async (host: string) => ADDRESSES[host] ?? Promise.reject(new Error("no such host"));
  return membersBySrv(
    { domain: "example.test", resolve, staysInDomain },
    { name: "me", advertisePeerUrls: [own] },
    { lookup, signal: new AbortController().signal },
  );
}

test("membersBySrv() finds this member by its address, and keeps a host that does not resolve yet", async () => {
  assert.deepEqual(
    await find("http://10.0.0.2:2380", { [PLAIN]: ["late.example.test:2380", "B.example.test:2380"] }),
    {
      urls: ["http://b.example.test:2380", "http://late.example.test:2380"],
      own: "http://b.example.test:2380",
    },
  );
});

test("membersBySrv() merges the records of both schemes, and deduplicates by host and port", async () => {
  const records = {
    [SECURE]: ["a.example.test:2380", "b.example.test:2380"],
    [PLAIN]: ["b.example.test:2380", "c:2380"],
  };
  const { urls } = await find("https://a.example.test:2380", records);
  assert.deepEqual(urls, ["http://c:2380", "https://a.example.test:2380", "https://b.example.test:2380"]);
});

test("membersBySrv() lists the records if none matches this member's port and scheme", async () => {
  for (const own of ["http://a.example.test:2379", "https://a.example.test:2380"]) {
    await assert.rejects(find(own, { [PLAIN]: ["a.example.test:2380"] }), {
      code: "EDISCOVERY",
      message:
        `cannot find local etcd member "me" in SRV records: --initial-advertise-peer-urls is ${own}, ` +
        `${SECURE} returned error ENOTFOUND, and ${PLAIN} returned http://a.example.test:2380`,
    });
  }
});

test("membersBySrv() treats a DNS failure as retryable, unless the other name lists this member", async () => {
  await assert.rejects(find("http://a:2380", { [PLAIN]: "ETIMEOUT" }), { code: "EUNREACHABLE" });
  assert.deepEqual((await find("http://a:2380", { [SECURE]: "ESERVFAIL", [PLAIN]: ["a:2380"] })).urls, [
    "http://a:2380",
  ]);
});

test("membersBySrv() refuses two records of this member", async () => {
  const records = { [PLAIN]: ["a.example.test:2380", "10.0.0.1:2380"] };
  await assert.rejects(find("http://alias.example.test:2380", records), /both refer to this member/);
});

test("membersBySrv() refuses a host outside the domain if any public CA is trusted", async () => {
  const own = "https://a.example.test:2380";
  await find(own, { [SECURE]: ["a.example.test:2380", "example.test:2380"] }, true);
  await assert.rejects(find(own, { [SECURE]: ["a.example.test:2380", "not-example.test:2380"] }, true), {
    message:
      /^Cannot use https:\/\/not-example.test:2380 from the SRV records: the host is not in example.test/,
  });
});

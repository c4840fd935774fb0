import assert from "node:assert/strict";
import { hostname } from "node:os";
import { suite, test } from "node:test";
import { entryChecks, readLists } from "../../../../logagent/control/config/entry-checks.ts";
import { textsOfFile } from "../../../../logagent/pipeline/rules/path-variables.ts";
import { keyOfAll, recordKeys } from "../../../../logagent/pipeline/rules/record-key.ts";
import { ownList } from "../../logagent/control/config/own-list.ts";

const CONFIG = {
  allow: ["/var/log/**"],
  ip: "auto",
  variables: { Env: "prod", star: "a*{b", shop: "/var/log/shop", nested: "<$" + "{ip}>", word: "path" },
};
const IP = "10.0.0.7";

/** Turns `#env` into a config variable. The linter flags a dollar and a brace in a plain string. */
const v = (text: string) => text.replaceAll(/#(\w+)/g, (_, name: string) => `$\{${name}}`);

function read(...entries: readonly Record<string, unknown>[]) {
  const list = entries.map((entry) => ({ path: "/var/log/a", topic: "t", ...entry }));
  return readLists(ownList(Buffer.from(v(JSON.stringify(list)))), CONFIG, { ip: IP });
}

const refusal = (...entries: readonly Record<string, unknown>[]) => {
  try {
    read(...entries);
  } catch (error) {
    return (error as Error).message.replace(/^Cannot use collect config: /, "");
  }
  return "none";
};

suite("the variables of a collect config", () => {
  test("expand to the host name, the identity and the agent's variables, case-insensitively", () => {
    const [entry] = read({
      path: "/var/log/#HOSTNAME/#env.log",
      excludePaths: ["/var/log/#hostname/#{x,y}.log", "/**/#ENV.gz"],
      topic: "logs-#ip",
      key: "#env/#hostname",
      format: "json",
      fields: { env: "#Env" },
    }).entries;
    assert.equal(entry?.path, `/var/log/${hostname()}/prod.log`);
    assert.deepEqual(entry.excludePaths, [`/var/log/${hostname()}/#{x,y}.log`, "/**/prod.gz"]);
    assert.equal(entry.topic, `logs-${IP}`);
    assert.equal(entry.key, `text:prod/${hostname()}`);
    assert.deepEqual(entry.fields, { env: "prod" });
  });

  test("get a warning if they are written like an environment variable", () => {
    assert.deepEqual(read({ topic: "#IP" }).warnings, [
      v(
        `entry 1 ("/var/log/a"): the variable #IP is the built-in #ip ("${IP}" on this host), not an environment variable`,
      ),
    ]);
    assert.deepEqual(read({ topic: "#ip-#ENV" }).warnings, []);
  });

  test("are literal text: not a glob in a path, and not expanded recursively", () => {
    const [entry] = read({ path: "/var/log/#star", format: "json", fields: { a: "#nested" } }).entries;
    assert.equal(entry?.path, "/var/log/a\\*\\{b");
    assert.equal(entry.fields.a, v("<#ip>"));
  });

  test("do not stop a last good config if they are unknown after an upgrade", () => {
    const list = [
      { path: "/var/log/#nosuch/a", topic: "t" },
      { path: "/var/log/b", topic: "t" },
    ];
    const value = Buffer.from(v(JSON.stringify(list)));
    assert.throws(() => readLists(ownList(value), CONFIG, { ip: IP }), /has the unknown variable/);
    const { entries, warnings } = readLists(ownList(value), CONFIG, { ip: IP, isLastGood: true });
    assert.deepEqual(
      entries.map(({ path }) => path),
      [v("/var/log/#nosuch/a"), "/var/log/b"],
    );
    assert.match(warnings.join(), /^entry 1 .*has the unknown variable/);
  });

  test("may supply the leading folder of a path, within allow", () => {
    assert.equal(read({ path: "#shop/*.log" }).entries[0]?.path, "/var/log/shop/*.log");
    assert.match(
      refusal({ path: "/srv/#env/a" }),
      /not covered by the allow option, .*\(the path expands to "\/srv\/prod\/a"\)$/,
    );
    assert.match(refusal({ path: "#env/a" }), /the path is invalid: it does not start with \//);
  });

  test("are rejected by name if unknown, except in fields", () => {
    const known = "expected one of #hostname, #ip, #env, #star, #shop, #nested, #word";
    const unknown = (field: string) => v(`field "${field}" has the unknown variable #hostnam, ${known}`);
    const path = "/var/log/#hostnam/a";
    assert.equal(refusal({ path }), v(`entry 1 ("${path}"): ${unknown("path")}`));
    assert.equal(refusal({ topic: "#hostnam" }), `entry 1 ("/var/log/a"): ${unknown("topic")}`);
    assert.equal(refusal({ key: "#hostnam" }), `entry 1 ("/var/log/a"): ${unknown("key")}`);
    assert.equal(refusal({ excludePaths: [path] }), `entry 1 ("/var/log/a"): ${unknown("excludePaths[0]")}`);
    const { entries, warnings } = read({ format: "json", fields: { a: "#hostnam" } });
    assert.equal(entries[0]?.fields.a, v("#hostnam"));
    assert.deepEqual(warnings, [`entry 1 ("/var/log/a"): ${unknown("fields.a")}; it is not expanded`]);
  });

  test("are escaped by a second dollar sign", () => {
    const [entry] = read({ path: "/var/log/$#env", format: "json", fields: { a: "$#hostnam" } }).entries;
    assert.equal(entry?.path, v("/var/log/#env"));
    assert.equal(entry.fields.a, v("#hostnam"));
  });

  test("are rejected if they yield an invalid topic or a duplicate path, or appear in a character class", () => {
    assert.match(
      refusal({ topic: "#star" }),
      /after variable expansion, the topic is "a\*\{b", expected 1 to 249/,
    );
    assert.match(refusal({ path: "/var/log/[#env]" }), /inside a character class/);
    assert.match(
      refusal({ path: "/var/log/prod" }, { path: "/var/log/#env" }),
      /^entry 2 .*: after variable expansion, another entry has the same path/,
    );
  });

  test("pass a check that runs before the identity is known", () => {
    const [check] = entryChecks(CONFIG);
    const [entry] = read({}).entries;
    assert.ok(entry);
    assert.deepEqual(check?.({ ...entry, topic: v("t-#ip") }), { refusal: undefined, warnings: [] });
  });
});

suite("pathPattern of a collect config", () => {
  const pathPattern = "/pods/(?P<Namespace>[^_]+)_(?P<env>[^_]+)_";

  test("makes its groups variables for topic, key and fields, overriding the agent's", () => {
    const fields = { namespace: "#namespace", all: "#env #ip $#ip #nested" };
    const [entry] = read({
      pathPattern,
      topic: "#namespace-#ip",
      key: "#ENV/#ip",
      format: "json",
      fields,
    }).entries;
    assert.ok(entry);
    const path = "/var/log/pods/shop_test_1/0.log";
    const found = textsOfFile(entry, path);
    assert.deepEqual("texts" in found && found.texts, {
      topic: `shop-${IP}`,
      fields: { namespace: "shop", all: v(`test ${IP} #ip <#ip>`) },
    });
    const origin = { ip: IP, path, readAt: "", fields: {} };
    assert.equal(keyOfAll(recordKeys(entry), origin).keys?.toString(), `test/${IP}`);
  });

  test("needs a named group, and names that differ by more than case", () => {
    assert.match(
      refusal({ pathPattern: "/pods/([^_]+)" }),
      /expected a regular expression with a named group, such as/,
    );
    assert.match(
      refusal({ pathPattern: "(?P<a>.)(?P<A>.)" }),
      /expected group names that differ by more than case/,
    );
    assert.match(
      refusal({ pathPattern: "(?P<a>." }),
      /expected a valid regular expression: missing closing \)/,
    );
  });

  test("does not define variables for the path itself", () => {
    const path = "/var/log/#namespace";
    assert.match(
      refusal({ path, pathPattern }),
      /field "path" has the unknown variable \$\{namespace\}, expected one of/,
    );
  });

  test("is rejected with a topic that is invalid for every path", () => {
    assert.match(
      refusal({ pathPattern, topic: "#star-#namespace" }),
      /after variable expansion, the topic is "a\*\{b-/,
    );
  });
});

suite("the key of a collect config", () => {
  test("may have a space after field:", () => {
    assert.equal(read({ key: "field: user " }).entries[0]?.key, "field:user");
  });

  test("is the literal value of its variables, even if that is a keyword", () => {
    const origin = { ip: IP, path: "/var/log/a", readAt: "", fields: {} };
    const keyOf = (key: string) => {
      const [entry] = read({ key }).entries;
      assert.ok(entry);
      return keyOfAll(recordKeys(entry), origin).keys?.toString();
    };
    assert.equal(keyOf("#word"), "path");
    assert.equal(keyOf("#env-#ip"), `prod-${IP}`);
    assert.equal(keyOf("path"), "/var/log/a");
  });

  test("cannot be a constant, which would give every record the same key", () => {
    assert.match(
      refusal({ key: "user" }),
      /expected "none", "path", "field:<name>", or a string with variables/,
    );
  });
});

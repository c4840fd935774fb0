import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";

const parse = (text: string, env: Record<string, string> = {}) =>
  parseAgentConfig({ path: "/srv/agent.yaml", text }, env);

suite("parseAgentConfig() and common mistakes:", () => {
  test("an identity that looks like auto or a placeholder is a warning", () => {
    const store = "store: {endpoints: ['http://s:2379']}";
    for (const ip of ["automatic", "eth0", "ens160", "default", "undefined", "changeme", "None"]) {
      assert.match(
        parse(`ip: ${ip}\n${store}`).warnings.join(),
        /a name that is not unique to this host/,
        ip,
      );
    }
    for (const ip of ["web1", "ens", "7", "10.1", "anna", "hostname2"]) {
      assert.deepEqual(parse(`ip: ${ip}\n${store}`).warnings, [], ip);
    }
  });

  test("a list in a variable may have lines, dashes and brackets", () => {
    for (const written of [
      "/a/**,/b/**",
      "/a/**\n/b/**\n",
      "- /a/**\n- /b/**",
      "[/a/**, /b/**]",
      "[ '/a/**', \"/b/**\" ]",
    ]) {
      assert.deepEqual(parse("", { LOGAGENT_ALLOW: written }).config.allow, ["/a/**", "/b/**"], written);
    }
    assert.deepEqual(parse("", { LOGAGENT_ALLOW: "/a/[xy],/[ab]" }).config.allow, ["/a/[xy]", "/[ab]"]);
  });

  test("a list without commas is one pattern, with a warning", () => {
    for (const allow of ["/a/** /b/**", "/a/**;/b/**", "/a/**:/b/**"]) {
      assert.match(
        parse("", { LOGAGENT_ALLOW: allow }).warnings.join(),
        /^Option allow has .* looks like several/,
      );
    }
    assert.match(parse("allow:\n- /a/**\n  - /b/**\n").warnings.join(), /looks like several/);
  });

  test("variables merged by a missing comma are a warning", () => {
    const { config, warnings } = parse("", { LOGAGENT_VARIABLES: "env=prod;region=eu" });
    assert.deepEqual(config.variables, { env: "prod;region=eu" });
    assert.deepEqual(warnings, [
      "Variable env has another name=value pair in its value: separate pairs with commas",
    ]);
    assert.deepEqual(parse("", { LOGAGENT_VARIABLES: "a=b c, d=e=f" }).warnings, []);
  });

  test("a shell variable is literal text, with a warning", () => {
    assert.match(
      parse("dataDir: $HOME/logagent\n").warnings.join(),
      /^Option dataDir is .*"\$HOME" in the path is not expanded/,
    );
    assert.match(
      parse("allow: ['/srv/$".concat("{ip}/**']\n")).warnings.join(),
      /variables are supported in paths only in the collect config/,
    );
  });
});

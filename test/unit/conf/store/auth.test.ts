import assert from "node:assert/strict";
import { test } from "node:test";
import { authSettings, DEFAULT_AUTH_SETTINGS } from "../../../../conf/store/auth.ts";
import { loadStoreConfig } from "../../../../conf/store/load.ts";

function settings(...argv: string[]) {
  const command = loadStoreConfig(argv, {});
  assert.ok(command.kind === "run");
  assert.deepEqual(command.warnings, []);
  return authSettings(command.settings.flags);
}

test("authSettings() uses etcd's defaults for missing, empty and out-of-range values", () => {
  assert.deepEqual(settings(), DEFAULT_AUTH_SETTINGS);
  assert.deepEqual(
    settings("--auth-token=", "--auth-token-ttl=0", "--bcrypt-cost=99"),
    DEFAULT_AUTH_SETTINGS,
  );
});

test("authSettings() reads the time to live of simple tokens", () => {
  assert.equal(settings("--auth-token-ttl=9").simpleTokenTtlMs, 9_000);
});

test("authSettings() reads the options of a JWT", () => {
  assert.deepEqual(
    settings("--auth-token=jwt,pub-key=a,priv-key=b,sign-method=ES384,ttl=1h,x=y", "--bcrypt-cost=4"),
    {
      token: {
        kind: "jwt",
        method: "ES384",
        publicKeyFile: "a",
        privateKeyFile: "b",
        ttlMs: 3_600_000,
        unknownOptions: ["x"],
      },
      simpleTokenTtlMs: 300_000,
      bcryptCost: 4,
    },
  );
});

test("an invalid --auth-token reports what was expected", () => {
  for (const [text, expected] of Object.entries({
    oauth: /expected simple, or jwt/,
    "jwt,priv-key=a": /expected a sign-method/,
    "jwt,sign-method=none,priv-key=a": /expected a sign-method/,
    "jwt,sign-method=HS256,pub-key=a": /expected priv-key=FILE/,
    "jwt,sign-method=RS256,priv-key=a,ttl=5": /expected a positive ttl/,
    "jwt,ttl=1m,ttl=2m": /expected unique options in the form name=value, not "ttl=2m"/,
  }))
    assert.throws(() => settings(`--auth-token=${text}`), expected);
});

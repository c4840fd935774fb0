import assert from "node:assert/strict";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { AuthStore } from "../../../../store/auth/auth-store.ts";
import { JwtTokens, readJwtKeys } from "../../../../store/auth/jwt-tokens.ts";
import { SimpleTokens } from "../../../../store/auth/simple-tokens.ts";
import type { Tokens } from "../../../../store/auth/types.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { MemBackend } from "../../../support/fakes/mem-backend.ts";
import { temporaryFolder } from "../../../support/process.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const options = { signal: new AbortController().signal };
const TTL_MS = 10_000;

async function userOf(tokens: Tokens, token: string): Promise<string | undefined> {
  await tokens.prepare(token, options);
  return tokens.callerOf(token)?.username;
}

suite("SimpleTokens", () => {
  function fixture() {
    const auth = new AuthStore(new MemBackend());
    const clock = new ManualClock();
    const seen = { digests: [] as string[], catchUps: 0 };
    const tokens = new SimpleTokens({
      auth,
      clock,
      ttlMs: TTL_MS,
      random: seededRandom(1),
      log: {
        appliedIndex: () => 7,
        catchUp: async () => void seen.catchUps++,
        propose: async (login) => {
          seen.digests.push(login.digest);
          auth.notifyLogin(login);
        },
      },
    });
    return { auth, clock, seen, tokens };
  }

  test("using a token extends its TTL, and an idle token expires", async () => {
    const { clock, tokens } = fixture();
    const token = await tokens.issue("ann", options);
    for (let round = 0; round < 3; round += 1) {
      clock.advance(TTL_MS - 1);
      assert.equal(await userOf(tokens, token), "ann");
    }
    clock.advance(TTL_MS);
    assert.equal(await userOf(tokens, token), undefined);
  });

  test("signing a user out revokes only that user's tokens", async () => {
    const { auth, tokens } = fixture();
    const issued = await Promise.all(["ann", "bob", "ann"].map((name) => tokens.issue(name, options)));
    const users = () => Promise.all(issued.map((token) => userOf(tokens, token)));
    auth.notifyRevocation({ signedOut: new Set(["ann"]) });
    assert.deepEqual(await users(), [undefined, "bob", undefined]);
    auth.reload();
    assert.deepEqual(await users(), [undefined, undefined, undefined]);
  });

  test("the Raft log holds only a token's digest, and a token from a later index waits for one read index", async () => {
    const { seen, tokens } = fixture();
    const token = await tokens.issue("ann", options);
    assert.ok(!seen.digests.join().includes(token.slice(0, 32)));
    assert.equal(await userOf(tokens, `${seen.digests[0]}.7`), undefined);
    assert.equal(seen.catchUps, 0);
    assert.equal(await userOf(tokens, `${"0".repeat(32)}.99999`), undefined);
    assert.equal(seen.catchUps, 1);
  });
});

suite("JwtTokens", () => {
  const folder = temporaryFolder("jwt");
  let files = 0;
  function fileOf(key: KeyObject | string): string {
    const file = path.join(folder, `key-${files++}`);
    const text =
      typeof key === "string"
        ? key
        : key.export({ format: "pem", type: key.type === "public" ? "spki" : "pkcs8" });
    writeFileSync(file, text);
    return file;
  }
  async function open(
    method: string,
    keys: { readonly privateKey?: KeyObject | string; readonly publicKey?: KeyObject },
  ) {
    const clock = new ManualClock();
    const privateKeyFile = keys.privateKey === undefined ? undefined : fileOf(keys.privateKey);
    const publicKeyFile = keys.publicKey === undefined ? undefined : fileOf(keys.publicKey);
    const tokens = new JwtTokens({
      auth: new AuthStore(new MemBackend()),
      keys: await readJwtKeys({ method, privateKeyFile, publicKeyFile }),
      ttlMs: TTL_MS,
      clock,
      catchUp: () => Promise.resolve(),
    });
    return { clock, tokens };
  }
  const rsa = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const ec = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const KEYS = {
    HS512: { privateKey: "a secret" },
    RS256: rsa,
    PS384: rsa,
    ES256: ec,
    EdDSA: generateKeyPairSync("ed25519"),
  };

  for (const [method, keys] of Object.entries(KEYS)) {
    test(`a token signed with ${method} is valid until it expires`, async () => {
      const { clock, tokens } = await open(method, keys);
      const token = await tokens.issue("ann");
      clock.advance(TTL_MS - 1);
      assert.equal(await userOf(tokens, token), "ann");
      clock.advance(1);
      assert.equal(await userOf(tokens, token), undefined);
    });
  }

  test("rejects a token with a wrong key or algorithm, altered claims or no signature", async () => {
    const { tokens } = await open("HS256", { privateKey: "ours" });
    const [header, claims, signature] = (await tokens.issue("ann")).split(".");
    const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
    for (const token of [
      await (await open("HS256", { privateKey: "theirs" })).tokens.issue("ann"),
      await (await open("HS384", { privateKey: "ours" })).tokens.issue("ann"),
      `${header}.${encoded({ username: "root", revision: 1 })}.${signature}`,
      `${encoded({ alg: "none" })}.${claims}.`,
      "",
      "..",
    ])
      assert.equal(await userOf(tokens, token), undefined, token);
  });

  test("a public key alone verifies tokens but cannot issue them", async () => {
    const token = await (await open("ES256", ec)).tokens.issue("ann");
    const { tokens } = await open("ES256", { publicKey: ec.publicKey });
    assert.equal(await userOf(tokens, token), "ann");
    await assert.rejects(tokens.issue("ann"), { code: "VerifyOnly" });
  });

  test("readJwtKeys() rejects invalid and mismatched keys", async () => {
    await assert.rejects(open("RS256", ec), { code: "EAUTHTOKEN" });
    await assert.rejects(open("ES384", ec), { code: "EAUTHTOKEN" });
    await assert.rejects(open("RS256", { privateKey: "no PEM" }), { code: "EAUTHTOKEN" });
    await assert.rejects(open("HS256", { privateKey: "" }), /the priv-key file is empty/);
    await assert.rejects(
      open("RS256", { ...rsa, publicKey: ec.publicKey }),
      /does not match the private key/,
    );
  });
});

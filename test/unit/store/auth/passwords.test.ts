import assert from "node:assert/strict";
import { test } from "node:test";
import { Passwords } from "../../../../store/auth/passwords.ts";

const options = { signal: new AbortController().signal };

test("Passwords.matches() accepts only the right password, even after a match is cached", async () => {
  const passwords = new Passwords(4);
  const hash = await passwords.hash("pä\0ss", options);
  assert.match(hash.toString(), /^\$2[aby]\$04\$.{53}$/);
  const results = [];
  for (const guess of ["pä", "pä\0ss", "pä\0ss", "pä\0st", ""])
    results.push(await passwords.matches(guess, hash, options));
  assert.deepEqual(results, [false, true, true, false, false]);
});

test("Passwords.matches() returns false for a malformed hash", async () => {
  for (const hash of [Buffer.alloc(0), Buffer.from("$2a$99$short"), Buffer.alloc(60, 0xff)])
    assert.equal(await new Passwords(4).matches("", hash, options), false);
});

test("Passwords.hash() rejects a password that bcrypt would truncate", async () => {
  await assert.rejects(new Passwords(4).hash("x".repeat(73), options), { code: "PasswordTooLong" });
});

test("Passwords.hash() runs off the main thread", async () => {
  const hashing = new Passwords(4).hash("secret", options).then(() => "hash");
  // A result from another thread needs an event loop iteration, which microtasks never allow.
  const promises = async () => {
    for (let count = 0; count < 1_000; count += 1) await Promise.resolve();
    return "promises";
  };
  assert.equal(await Promise.race([hashing, promises()]), "promises");
  await hashing;
});

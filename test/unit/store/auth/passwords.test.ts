import assert from "node:assert/strict";
import { test } from "node:test";
import { Passwords } from "../../../../store/auth/passwords.ts";

const options = { signal: new AbortController().signal };

test("Passwords.matches() knows the right password from others, also after it was right once", async () => {
  const passwords = new Passwords(4);
  const hash = await passwords.hash("pä\0ss", options);
  assert.match(hash.toString(), /^\$2[aby]\$04\$.{53}$/);
  const answers = [];
  for (const guess of ["pä", "pä\0ss", "pä\0ss", "pä\0st", ""])
    answers.push(await passwords.matches(guess, hash, options));
  assert.deepEqual(answers, [false, true, true, false, false]);
});

test("Passwords.matches() says no for bytes that are no hash", async () => {
  for (const hash of [Buffer.alloc(0), Buffer.from("$2a$99$short"), Buffer.alloc(60, 0xff)])
    assert.equal(await new Passwords(4).matches("", hash, options), false);
});

test("Passwords.hash() refuses what bcrypt would cut", async () => {
  await assert.rejects(new Passwords(4).hash("x".repeat(73), options), { code: "PasswordTooLong" });
});

test("Passwords.hash() is not done on this thread", async () => {
  const hashing = new Passwords(4).hash("secret", options).then(() => "hash");
  // The answer of another thread needs a turn of the event loop, and promises alone give it none.
  const promises = async () => {
    for (let count = 0; count < 1_000; count += 1) await Promise.resolve();
    return "promises";
  };
  assert.equal(await Promise.race([hashing, promises()]), "promises");
  await hashing;
});

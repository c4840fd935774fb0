import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { compileGlob, matchesAny } from "../../../../../base/patterns/glob.ts";
import { PatternIndex } from "../../../../../logagent/inputs/file/discovery/pattern-index.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const PATTERNS = [
  "/**",
  "/*.log",
  "/var/log/*.log",
  "/var/log/**/*.log",
  "/var/log/app",
  "/var/log/app.log",
  "/var/log/{a,b/c}/*",
];
const NAMES = ["var", "log", "app", "a", "b", "c", "app.log", "x.log"];

function indexed(): PatternIndex<string> {
  const index = new PatternIndex<string>();
  for (const pattern of PATTERNS) index.add(compileGlob(pattern), pattern);
  return index;
}

suite("PatternIndex", () => {
  test("leadingTo() returns every pattern that matches the path", () => {
    const index = indexed();
    const random = seededRandom(1);
    for (let times = 0; times < 2_000; times += 1) {
      const names = Array.from(
        { length: 1 + Math.floor(random.next() * 5) },
        () => NAMES[Math.floor(random.next() * NAMES.length)],
      );
      const path = `/${names.join("/")}`;
      const found = index.leadingTo(path);
      const missing = PATTERNS.filter(
        (pattern) => matchesAny(compileGlob(pattern), path) && !found.has(pattern),
      );
      assert.deepEqual(missing, [], path);
    }
  });

  test("leadingTo() and besides() omit patterns in other directories", () => {
    const index = indexed();
    assert.deepEqual([...index.leadingTo("/srv/x.log")].sort(), ["/**", "/*.log"]);
    assert.deepEqual([...index.besides(compileGlob("/var/log/app/*.log"))].sort(), [
      "/**",
      "/*.log",
      "/var/log/**/*.log",
      "/var/log/*.log",
      "/var/log/app",
    ]);
    assert.equal(index.besides(compileGlob("/var/*")).size, PATTERNS.length);
  });
});

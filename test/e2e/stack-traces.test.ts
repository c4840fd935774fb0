import { suite, test } from "node:test";
import { tracesOf } from "../unit/logagent/pipeline/framing/logged-traces.ts";
import { assertTracesAreJoined } from "../unit/logagent/pipeline/framing/trace-property.ts";

suite("multiline presets join real stack traces from", () => {
  test("Python", () => assertTracesAreJoined("python", tracesOf("python3", "traces.py")));

  test("Java", () => assertTracesAreJoined("java", tracesOf("java", "Traces.java")));

  test("Go", () =>
    assertTracesAreJoined("go", [
      ...tracesOf("go", "run", "traces.go"),
      ...tracesOf("go", "run", "-race", "traces.go", "races"),
    ]));
});

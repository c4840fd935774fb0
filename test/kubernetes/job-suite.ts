/** The Job of the guide, whose sidecar is stopped right after a burst. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { read } from "../packaging/deploy/deployed-files.ts";
import { BROKER, replaced, shell } from "./node.ts";

const GUIDE = "docs/guides/jobs.md";
/** 50 MB, and a stack trace without a final newline. */
const WRITE = String.raw`awk 'BEGIN { for (n = 1; n <= 500000; n++) printf "%099d\n", n }'
  printf 'java.lang.IllegalStateException: no pool\n\tat a.B.c(B.java:1)\n\tat a.B.main(B.java:4)'`;

export function testJob(): void {
  after(() => shell("kubectl delete job report --ignore-not-found"));

  test("a Job that writes 50 MB and exits gets every line into Kafka through its sidecar", async () => {
    await shell(`until kcat -b ${BROKER} -L -t jobs | grep 'partition 0, leader 1'; do sleep 1; done`);
    // The log appears just before the exit, so the stop has to ship all of it.
    const command = ["sh", "-c", `(${WRITE}) >/logs/draft; cat /logs/draft >/logs/app.log`];
    const manifest = replaced(/```yaml\n(.*?)```/s.exec(read(GUIDE))?.[1] ?? "", {
      "registry.example.com/report": `localhost/busybox:1\n          command: ${JSON.stringify(command)}`,
    });
    await shell("kubectl create --filename -", manifest);
    await shell("kubectl wait --for condition=Complete job/report --timeout 5m");
    assert.equal(await shell(namedBlocks(GUIDE, "A Kubernetes Job", ["exitCode"]).exitCode), "0");
    await shell(`kcat -b ${BROKER} -C -t jobs -o beginning -e -q | cmp - <(${WRITE}; echo)`);
  });
}

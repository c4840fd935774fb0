import type { Frame } from "../../protocol/api.ts";

/** Parses server-sent events into frames. A chunk may end anywhere, and each is scanned only once. */
export class FrameReader {
  #partialLine = "";

  take(chunk: string): Frame[] {
    const lines = chunk.split("\n");
    lines[0] = this.#partialLine + lines[0];
    this.#partialLine = lines.pop() ?? "";
    return lines.filter((line) => line.startsWith("data:")).map((line) => JSON.parse(line.slice(5)));
  }
}

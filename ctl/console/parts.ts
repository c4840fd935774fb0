import { changePart } from "./change/change.ts";
import { hostPart } from "./host/host-part.ts";
import type { Part } from "./http/part.ts";

/** What the console serves. Each console gets parts of its own, because a part may have state. */
export function consoleParts(): Part[] {
  return [
    // One line for each folder.
    hostPart(),
    changePart(),
  ];
}

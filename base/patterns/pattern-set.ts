import {
  type ByteRange,
  compilePattern,
  type LinearPattern,
  type Meter,
  type PatternLimits,
} from "./linear-pattern.ts";

/** For patterns that the agent makes from validated ones. */
export const GENERATED: PatternLimits = { characters: 2 ** 20, steps: 2 ** 20 };

interface Member {
  /** A pattern without named groups. */
  readonly source: string;
  /** Stands for the pattern in a result. Patterns may share a bit. */
  readonly bit: number;
}

interface Group {
  readonly members: readonly Member[];
  readonly bits: readonly number[];
  readonly pattern: LinearPattern;
}

/**
 * Finds out in one pass which of several patterns match a text. Their joint DFA can have as many states as the product of
 * theirs, so a group that outgrows its cache is split in two.
 */
export class PatternSet {
  readonly #groups: Group[];

  /** The patterns in `apart` get a pass each. Throws PatternError. */
  constructor(joint: readonly Member[], apart: readonly Member[] = []) {
    this.#groups = [joint, ...apart.map((member) => [member])]
      .filter(({ length }) => length > 0)
      .map(groupOf);
  }

  /** The union of the bits of the patterns that match. */
  matchingBits(text: ByteRange, meter: Meter): number {
    const groups = this.#groups;
    let found = 0;
    for (let i = 0; i < groups.length; i++) {
      const { members, pattern } = groups[i]!;
      if (members.length > 1 && pattern.hasTooManyStates) {
        const half = members.length >> 1;
        groups.splice(i, 1, groupOf(members.slice(0, half)), groupOf(members.slice(half)));
      }
      found |= matchingBitsOf(groups[i]!, text, meter);
    }
    return found;
  }
}

function matchingBitsOf({ members, bits, pattern }: Group, text: ByteRange, meter: Meter): number {
  // A test can stop at the first match.
  if (members.length === 1) return pattern.test(text, meter) ? bits[0]! : 0;
  const joint = pattern.matchingBits(text, bits, meter);
  if (joint !== undefined) return joint;
  let found = 0;
  for (const member of members) found |= matchingBitsOf(groupOf([member]), text, meter);
  return found;
}

function groupOf(members: readonly Member[]): Group {
  const alternatives = members.map(({ source }, index) => `(${source})(?P<end${index}>)`);
  return {
    members,
    bits: members.map(({ bit }) => bit),
    pattern: compilePattern(alternatives.join("|"), GENERATED),
  };
}

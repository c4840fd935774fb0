import * as fc from "fast-check";

type Choice<T> = T | fc.Arbitrary<T>;

/** Picks a choice with a probability proportional to its weight. */
export function weighted<T>(...choices: (readonly [weight: number, choice: Choice<T>])[]): fc.Arbitrary<T> {
  return fc.oneof(
    ...choices.map(([weight, choice]) => ({
      weight,
      arbitrary: choice instanceof fc.Arbitrary ? choice : fc.constant(choice),
    })),
  );
}

/** Picks `usual` `times` times as often as `rare`. */
export function mostly<T>(usual: Choice<T>, rare: Choice<T>, times: number): fc.Arbitrary<T> {
  return weighted([times, usual], [1, rare]);
}

/** An optional field that is absent `times` times as often as it is present. */
export function seldom<T>(choice: Choice<T>, times: number): fc.Arbitrary<T | undefined> {
  return mostly<T | undefined>(undefined, choice, times);
}

import fc from "fast-check";

type Choice<T> = T | fc.Arbitrary<T>;

/** One of the choices, each as often as its weight says. */
export function weighted<T>(...choices: (readonly [weight: number, choice: Choice<T>])[]): fc.Arbitrary<T> {
  return fc.oneof(
    ...choices.map(([weight, choice]) => ({
      weight,
      arbitrary: choice instanceof fc.Arbitrary ? choice : fc.constant(choice),
    })),
  );
}

/** The usual one comes `times` as often as the rare one. */
export function mostly<T>(usual: Choice<T>, rare: Choice<T>, times: number): fc.Arbitrary<T> {
  return weighted([times, usual], [1, rare]);
}

/** A field that is left out `times` as often as it is there. */
export function seldom<T>(choice: Choice<T>, times: number): fc.Arbitrary<T | undefined> {
  return mostly<T | undefined>(undefined, choice, times);
}

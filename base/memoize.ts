interface Cache<Key, Value> {
  has(key: Key): boolean;
  get(key: Key): Value | undefined;
  set(key: Key, value: Value): unknown;
}

/** Returns the value of a key in a Map or WeakMap. If it has none, this computes and stores it. */
export function getOrCompute<Key, Value>(
  cache: Cache<Key, Value>,
  key: Key,
  compute: (key: Key) => Value,
): Value {
  if (cache.has(key)) return cache.get(key) as Value;
  const value = compute(key);
  cache.set(key, value);
  return value;
}

/** Returns a function that calls `compute` once for each key. Its cache lives as long as it does. */
export function memoize<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const cache = new Map<Key, Value>();
  return (key) => getOrCompute(cache, key, compute);
}

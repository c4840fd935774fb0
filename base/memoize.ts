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
  const known = cache.get(key);
  if (known !== undefined || cache.has(key)) return known as Value;
  const value = compute(key);
  cache.set(key, value);
  return value;
}

/** Returns a function that calls `compute` once for each key. Its cache is cleared when it would exceed `keysMax`. */
export function memoize<Key, Value>(
  compute: (key: Key) => Value,
  keysMax = Number.POSITIVE_INFINITY,
): (key: Key) => Value {
  const cache = new Map<Key, Value>();
  return (key) => {
    if (cache.size >= keysMax && !cache.has(key)) cache.clear();
    return getOrCompute(cache, key, compute);
  };
}

/** Sets a key and makes it the newest. If the map then has more than `keysMax` keys, the oldest is deleted. */
export function setNewest<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, keysMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > keysMax) map.delete(map.keys().next().value as Key);
}

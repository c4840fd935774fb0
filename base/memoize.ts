/** Returns a function that calls `compute` once for each key. Its cache is cleared when it would exceed `keysMax`. */
export function memoize<Key, Value>(
  compute: (key: Key) => Value,
  keysMax = Number.POSITIVE_INFINITY,
): (key: Key) => Value {
  const cache = new Map<Key, Value>();
  return (key) => {
    if (cache.size >= keysMax && !cache.has(key)) cache.clear();
    return cache.getOrInsertComputed(key, compute);
  };
}

/** Sets a key and makes it the newest. If the map then has more than `keysMax` keys, the oldest is deleted. */
export function setNewest<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, keysMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > keysMax) map.delete(map.keys().next().value as Key);
}

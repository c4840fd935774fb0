// Node itself strips types with WebAssembly, so `--jitless` can't run a clone. It has its instance by now, and nobody gets another.
Reflect.set(Reflect.get(globalThis, "WebAssembly"), "Instance", undefined);

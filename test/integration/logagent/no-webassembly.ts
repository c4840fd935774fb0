// Node strips types with WebAssembly, so `--jitless` cannot run the sources. Node has its instance by now; block any
// more.
Reflect.set(Reflect.get(globalThis, "WebAssembly"), "Instance", undefined);

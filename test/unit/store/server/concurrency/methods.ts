import { ElectionDefinition } from "../../../../../store/proto/gen/election.ts";
import { LockDefinition } from "../../../../../store/proto/gen/lock.ts";
import { type Message, type Method, method as methodOfRpc } from "../../auth/methods.ts";

/** Looks up a method of Lock, Election or rpc.proto by unqualified name, such as "Campaign". */
export function method(name: string): Method {
  for (const { fullName, methods } of [LockDefinition, ElectionDefinition]) {
    const found = Object.values(methods).find((candidate) => candidate.name === name);
    if (found === undefined) continue;
    return {
      path: `/${fullName}/${name}`,
      isStream: found.responseStream,
      encode: (request) => found.requestType.encode(found.requestType.fromPartial(request)).finish(),
      decode: (bytes): Message => found.responseType.decode(bytes),
    };
  }
  return methodOfRpc(name);
}

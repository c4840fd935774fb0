import { writeFileAtomically } from "../../../../base/fs/atomic-file.ts";
import type { Machine, MachineFingerprint } from "../../../../logagent/control/identity/machine.ts";
import { MemoryDisk } from "../../../support/fakes/memory-disk.ts";

export const DATA_DIR = "/data";

/** A simulated machine with one log file, whose lines are one byte each. */
export class Server implements Machine {
  readonly name: string;
  disk = new MemoryDisk();
  /** The agent's `ip` option. */
  ip = "auto";
  address: string | undefined;
  /** The machine reaches the store through a proxy on its loopback interface. */
  hasProxy = false;
  isCutOff = false;
  /** No message is delayed, so a start never falls back to the last good config while the store is reachable. */
  hasFastLink = false;
  wallOffsetMs = 0;
  hardware: MachineFingerprint;
  lines = 0;
  /** The number of lines that each restore from a snapshot left in the log. */
  readonly #restoredTo: number[] = [];
  /** Two agents have shared the data folder and overwritten each other's files. */
  hadTwoAgents = false;
  /** Its hardware has changed, so it counts as a new machine. */
  hasMoved = false;
  /** An agent on this machine has used an address that had its own config key. */
  get hadOwnConfig(): boolean {
    return this.disk.bytes(`${DATA_DIR}/identity.json`).includes("hadOwnConfig");
  }

  constructor(name: string) {
    this.name = name;
    this.hardware = { machineId: name, hardwareId: name, cards: [name] };
    this.disk.turn = async () => undefined;
  }

  /** Returns a machine with a copy of this disk, whose fingerprint differs only in `mark`. */
  async clone(name: string, field: keyof MachineFingerprint): Promise<Server> {
    const clone = new Server(name);
    clone.hardware = { ...this.hardware, [field]: clone.hardware[field] };
    clone.ip = this.ip;
    clone.hasProxy = this.hasProxy;
    clone.lines = this.lines;
    for (const folder of [DATA_DIR, `${DATA_DIR}/checkpoints`]) {
      await clone.disk.makeFolder(folder);
      const paths = (await this.disk.list(folder)).map((file) => `${folder}/${file}`);
      for (const path of paths.filter((one) => one !== `${DATA_DIR}/checkpoints`))
        await writeFileAtomically(clone.disk, path, Buffer.from(this.disk.bytes(path)));
    }
    return clone;
  }

  snapshot(): Promise<Server> {
    return this.clone(this.name, "machineId");
  }

  /** Takes the disk and the log back to a snapshot. No agent may be running. */
  async restore(snapshot: Server): Promise<void> {
    this.disk = (await snapshot.snapshot()).disk;
    this.lines = snapshot.lines;
    this.#restoredTo.push(snapshot.lines);
  }

  /** A line that is written after a restore differs from the line that had its offset before. */
  textOf(offset: number): string {
    return `line ${offset}, version ${this.#restoredTo.filter((lines) => lines <= offset).length}`;
  }

  fingerprint(): MachineFingerprint {
    return this.hardware;
  }

  addresses(): readonly string[] {
    return ["127.0.0.1", this.address ?? []].flat();
  }

  async routeTo(): Promise<string> {
    const source = this.hasProxy ? "127.0.0.1" : this.address;
    if (source === undefined) throw new Error("ENETUNREACH");
    return source;
  }

  async mainAddress(): Promise<string | undefined> {
    return this.address;
  }
}

/** The half-open string interval [start, end). An undefined `end` is unbounded. */
export interface Interval {
  readonly start: string;
  readonly end: string | undefined;
}

interface Node<T> {
  readonly interval: Interval;
  readonly value: T;
  readonly priority: number;
  left: Node<T> | undefined;
  right: Node<T> | undefined;
  /** The greatest `end` in this subtree, for pruning searches. */
  maxEnd: string | undefined;
}

/**
 * An interval tree, implemented as an augmented treap, that finds the intervals containing a key. Priorities come from
 * a fixed sequence, so runs are reproducible.
 */
export class IntervalTree<T> {
  #root: Node<T> | undefined;
  #size = 0;
  #lastPriority = 1;

  get size(): number {
    return this.#size;
  }

  get(interval: Interval): T | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compare(interval, node.interval);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** The interval must not be in the tree yet. */
  add(interval: Interval, value: T): void {
    // A linear congruential generator (Numerical Recipes) is random enough for balancing.
    this.#lastPriority = (Math.imul(this.#lastPriority, 1664525) + 1013904223) >>> 0;
    const priority = this.#lastPriority;
    const fresh = { interval, value, priority, left: undefined, right: undefined, maxEnd: interval.end };
    this.#root = insert(this.#root, fresh);
    this.#size += 1;
  }

  /** The interval must be in the tree. */
  delete(interval: Interval): void {
    this.#root = remove(this.#root, interval);
    this.#size -= 1;
  }

  /** Calls `visit` with the value of each interval that contains `key`. */
  visit(key: string, visit: (value: T) => void): void {
    visitFrom(this.#root, key, visit);
  }

  contains(key: string): boolean {
    let found = false;
    this.visit(key, () => {
      found = true;
    });
    return found;
  }
}

function visitFrom<T>(node: Node<T> | undefined, key: string, visit: (value: T) => void): void {
  if (node === undefined || (node.maxEnd !== undefined && node.maxEnd <= key)) return;
  visitFrom(node.left, key, visit);
  const { start, end } = node.interval;
  if (key < start) return;
  if (end === undefined || key < end) visit(node.value);
  visitFrom(node.right, key, visit);
}

function insert<T>(node: Node<T> | undefined, fresh: Node<T>): Node<T> {
  if (node === undefined) return fresh;
  if (compare(fresh.interval, node.interval) < 0) {
    node.left = insert(node.left, fresh);
    if (node.left.priority > node.priority) return rotateRight(node, node.left);
  } else {
    node.right = insert(node.right, fresh);
    if (node.right.priority > node.priority) return rotateLeft(node, node.right);
  }
  updateMaxEnd(node);
  return node;
}

function remove<T>(node: Node<T> | undefined, interval: Interval): Node<T> | undefined {
  if (node === undefined) return undefined;
  const order = compare(interval, node.interval);
  if (order === 0) return join(node.left, node.right);
  if (order < 0) node.left = remove(node.left, interval);
  else node.right = remove(node.right, interval);
  updateMaxEnd(node);
  return node;
}

/** Joins two treaps. All intervals of `left` must sort before those of `right`. */
function join<T>(left: Node<T> | undefined, right: Node<T> | undefined): Node<T> | undefined {
  if (left === undefined) return right;
  if (right === undefined) return left;
  if (left.priority > right.priority) {
    left.right = join(left.right, right);
    updateMaxEnd(left);
    return left;
  }
  right.left = join(left, right.left);
  updateMaxEnd(right);
  return right;
}

function rotateRight<T>(node: Node<T>, left: Node<T>): Node<T> {
  node.left = left.right;
  left.right = node;
  updateMaxEnd(node);
  updateMaxEnd(left);
  return left;
}

function rotateLeft<T>(node: Node<T>, right: Node<T>): Node<T> {
  node.right = right.left;
  right.left = node;
  updateMaxEnd(node);
  updateMaxEnd(right);
  return right;
}

function updateMaxEnd<T>(node: Node<T>): void {
  let maxEnd = node.interval.end;
  for (const child of [node.left, node.right]) {
    if (child === undefined || maxEnd === undefined) continue;
    if (child.maxEnd === undefined || child.maxEnd > maxEnd) maxEnd = child.maxEnd;
  }
  node.maxEnd = maxEnd;
}

/** Orders by start, then by end. An unbounded end sorts last. */
function compare(a: Interval, b: Interval): number {
  if (a.start !== b.start) return a.start < b.start ? -1 : 1;
  if (a.end === b.end) return 0;
  if (a.end === undefined) return 1;
  if (b.end === undefined) return -1;
  return a.end < b.end ? -1 : 1;
}

// The operations of the run, in one array per column: a million objects would be slow.
'use strict';

const OUTCOMES = ['ok', 'fail', 'info'];

class Operations {
  /** Unpacks the text that `report/src/page/packed.rs` writes. */
  static async read(run, text) {
    return new Operations(run, await unpack(text));
  }

  constructor(run, data) {
    const count = run.operations;
    let at = 0;
    const number = () => {
      let value = 0;
      for (let scale = 1; ; scale *= 128) {
        const byte = data[at++];
        value += (byte & 127) * scale;
        if (byte < 128) return value;
      }
    };
    const column = (array, each) => {
      for (let i = 0; i < count; i++) array[i] = each(i);
      return array;
    };
    const sums = (array, scale) => {
      let sum = 0;
      return column(array, () => (sum += number()) * scale);
    };
    this.count = count;
    this.run = run;
    /** The position of the invocation in the history. */
    this.index = sums(new Float64Array(count), 1);
    this.start = sums(new Float64Array(count), run.unit);
    /** 1 if there was a response, or the client gave up. */
    this.ended = new Uint8Array(count);
    this.end = column(new Float64Array(count), (i) => {
      const duration = number();
      this.ended[i] = duration > 0;
      return this.start[i] + Math.max(duration - 1, 0) * run.unit;
    });
    this.process = column(new Uint32Array(count), number);
    this.node = column(new Uint16Array(count), number);
    this.key = column(new Uint32Array(count), number);
    this.call = column(new Uint8Array(count), number);
    this.outcome = column(new Uint8Array(count), number);
    let length = 0;
    this.textEnd = column(new Uint32Array(count), () => (length += number()));
    this.texts = data.subarray(at);
    /** The latest end of an operation and all before it, to find the first one of a period. */
    let latest = 0;
    this.reach = column(new Float64Array(count), (i) => (latest = Math.max(latest, this.end[i])));
    this.assignLanes();
  }

  /** A client that does not know an outcome continues as a new process. It keeps its lane. */
  assignLanes(mayShare = false) {
    /** By process: when a new process may take its lane. */
    const over = new Map();
    for (let i = 0; i < this.count; i++) over.set(this.process[i], mayShare || this.outcome[i] === 2 ? this.end[i] : Infinity);
    const lanes = new Map(), free = [];
    this.clients = [];
    /** By lane: the node of its first operation. */
    this.firstNodes = [];
    this.lane = new Uint32Array(this.count);
    for (let i = 0; i < this.count; i++) {
      const process = this.process[i];
      let lane = lanes.get(process);
      if (lane === undefined) {
        lane = -1;
        free.forEach((end, other) => {
          if (end <= this.start[i] && (lane < 0 || end > free[lane])) lane = other;
        });
        if (lane < 0) lane = this.clients.push(process) - 1;
        this.firstNodes[lane] ??= this.node[i];
        free[lane] = over.get(process);
        lanes.set(process, lane);
        // Others take the lane of a process without further operations only if there are many, such as those of final reads.
        if (lane >= 12 && !mayShare) return this.assignLanes(true);
      }
      this.lane[i] = lane;
    }
  }

  text(i) {
    return new TextDecoder().decode(this.texts.subarray(i ? this.textEnd[i - 1] : 0, this.textEnd[i]));
  }

  /** What completed in a period: the number by outcome, and the sorted latencies of the successful ones. */
  during(from, to, fits) {
    const counts = OUTCOMES.map(() => 0), latencies = [];
    for (let i = this.firstAt(from); i < this.count && this.start[i] < to; i++) {
      if (!fits[i] || !this.ended[i] || this.end[i] < from || this.end[i] >= to) continue;
      counts[this.outcome[i]]++;
      if (this.outcome[i] === 0) latencies.push(this.end[i] - this.start[i]);
    }
    return { counts, latencies: latencies.sort((one, other) => one - other) };
  }

  /** The shortest and the longest time to a response. */
  latencyRange() {
    let low = Infinity, high = 0;
    for (let i = 0; i < this.count; i++) {
      const latency = this.end[i] - this.start[i];
      if (latency <= 0) continue;
      low = Math.min(low, latency);
      high = Math.max(high, latency);
    }
    return [low, high];
  }

  /** The first operation that may be visible at this time or later. */
  firstAt(time) {
    return lowerBound(this.reach, time);
  }

  /** The operation whose invocation has this position in the history, or -1. */
  withIndex(index) {
    const i = lowerBound(this.index, index);
    return this.index[i] === index ? i : -1;
  }

  /** For each operation, whether it fits the filter: 1 or 0. Fields that are undefined fit everything. */
  matching({ key, node, call, client, outcomes, text }) {
    const fits = text ? this.containing(text) : new Uint8Array(this.count).fill(1);
    for (let i = 0; i < this.count; i++) {
      if (
        (key !== undefined && this.key[i] !== key) || (node !== undefined && this.node[i] !== node) ||
        (call !== undefined && this.call[i] !== call) || (client !== undefined && this.lane[i] !== client) ||
        !outcomes[this.outcome[i]]
      ) fits[i] = 0;
    }
    return fits;
  }

  containing(text) {
    const fits = new Uint8Array(this.count);
    const wanted = new TextEncoder().encode(text);
    let i = 0;
    for (let at = this.texts.indexOf(wanted[0]); at >= 0; at = this.texts.indexOf(wanted[0], at + 1)) {
      if (!wanted.every((byte, offset) => this.texts[at + offset] === byte)) continue;
      while (this.textEnd[i] <= at) i++;
      if (at + wanted.length <= this.textEnd[i]) fits[i] = 1;
    }
    return fits;
  }
}

/** The position of the first number that is not below `value`, in a sorted array. */
function lowerBound(sorted, value) {
  let low = 0, high = sorted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (sorted[middle] < value) low = middle + 1; else high = middle;
  }
  return low;
}

/** The bytes of a compressed text in Base64. */
async function unpack(text) {
  const binary = atob(text);
  const packed = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) packed[i] = binary.charCodeAt(i);
  const stream = new Blob([packed]).stream().pipeThrough(new DecompressionStream('deflate'));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

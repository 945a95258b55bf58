// The program of ./reproduce. Redis gets the same flow twice, and one child fails in between.
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { FlowProducer, Queue, Worker } from "bullmq";

const [socketPath, option] = process.argv.slice(2);
const isControl = option === "--control";
const EXIT_BUG = 3;
const POLL_MS = 20;
// The proxy recognizes the flow by this job name.
const PARENT = "the-parent";
const connection = { path: socketPath };

// Drops the response to the first flow. `reset` then closes that connection.
async function startProxy() {
  let cutClient;
  const proxy = net.createServer((client) => {
    const server = net.connect(socketPath);
    server.pipe(client);
    client.on("close", () => server.destroy());
    client.on("data", (request) => {
      if (!cutClient && request.includes(PARENT)) {
        cutClient = client;
        server.unpipe(client);
      }
      server.write(request);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return { port: proxy.address().port, reset: () => cutClient.destroy() };
}

function newFlow(queueName, jobId) {
  const child = (name) => ({ name, queueName, opts: { jobId: jobId(name), ignoreDependencyOnFailure: true } });
  return { name: PARENT, queueName, opts: { jobId: jobId(PARENT) }, children: [child("first"), child("second")] };
}

// Each of these two adds a flow, and returns a function that makes Redis get it again.
async function addWithLostResponse(queueName) {
  const proxy = await startProxy();
  const producer = new FlowProducer({ connection: { host: "127.0.0.1", port: proxy.port } });
  const added = producer.add(newFlow(queueName, () => undefined));
  return () => {
    proxy.reset();
    return added;
  };
}

async function addTwice(queueName) {
  const producer = new FlowProducer({ connection });
  const add = () => producer.add(newFlow(queueName, (name) => name));
  await add();
  return add;
}

// The flow is repeated while the job `heldName` runs. Returns whether the parent completes.
async function doesComplete(queueName, add, heldName) {
  const repeat = await add(queueName);
  const held = Promise.withResolvers();
  const released = Promise.withResolvers();
  async function work(job) {
    if (job.name === "first" && !isControl) {
      throw new Error("the first child fails on purpose");
    }
    if (job.name === heldName) {
      held.resolve();
      await released.promise;
    }
  }
  const worker = new Worker(queueName, work, { connection });
  worker.on("error", (error) => console.log("error event:", error.message));
  await held.promise;
  const { job } = await repeat();
  released.resolve();

  const queue = new Queue(queueName, { connection });
  while ((await queue.getJobCountByTypes("waiting", "active")) > 0) {
    await sleep(POLL_MS);
  }
  const parent = await queue.getJob(job.id);
  const state = await parent.getState();
  const { unprocessed } = await parent.getDependenciesCount();
  console.log(`${queueName}: the parent is ${state}, pending children: ${unprocessed}`);
  return state === "completed";
}

const results = [
  await doesComplete("lost response, second child running", addWithLostResponse, "second"),
  await doesComplete("lost response, parent running", addWithLostResponse, PARENT),
  await doesComplete("two calls, second child running", addTwice, "second"),
  await doesComplete("two calls, parent running", addTwice, PARENT),
];
if (results.includes(false)) {
  console.log("BUG: a parent depends on a child whose failure it should ignore");
  process.exit(EXIT_BUG);
}
console.log("OK: all parents have completed");
process.exit(0);

// The program of ./reproduce. A worker claims two jobs of one group, and a proxy delays the statement that gives one of them back.
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { PgBoss } from "pg-boss";

const [socketFolder, option] = process.argv.slice(2);
const isControl = option === "--control";
const EXIT_BUG = 3;
const POLL_MS = 100;
// The proxy recognizes the statement by this text.
const GIVE_BACK = "started_on = NULL";
const FINAL_STATES = ["completed", "cancelled"];
const WORK_OPTIONS = { transactional: true, batchSize: 2, localGroupConcurrency: 1 };

// Holds the first statement that gives a job back, or its response in the control, until `release` is called.
async function startProxy() {
  const held = Promise.withResolvers();
  const released = Promise.withResolvers();
  let hasHeld = false;
  const proxy = net.createServer((client) => {
    const server = net.connect(`${socketFolder}/.s.PGSQL.5432`);
    server.pipe(client);
    client.on("close", () => server.destroy());
    client.on("data", (request) => {
      if (!hasHeld && request.includes(GIVE_BACK)) {
        hasHeld = true;
        const delayedSide = isControl ? client : server;
        delayedSide.cork();
        released.promise.then(() => delayedSide.uncork());
        const arrived = isControl ? once(server, "data") : Promise.resolve();
        arrived.then(() => held.resolve(request));
      }
      server.write(request);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return { port: proxy.address().port, held: held.promise, release: released.resolve };
}

async function startBoss(options) {
  const boss = new PgBoss({ user: "postgres", ...options });
  boss.on("error", (error) => console.log("error event:", error.message));
  return boss.start();
}

function pay([job], transaction) {
  return transaction.executeSql("INSERT INTO payments VALUES ($1)", [job.id]);
}

// The short intervals only save time.
const healthy = await startBoss({ host: socketFolder, superviseIntervalSeconds: 1, monitorIntervalSeconds: 1 });
const db = healthy.getDb();
await db.executeSql("CREATE TABLE payments (job uuid)");

async function describe(queue, id) {
  const [job] = await healthy.findJobs(queue, { id });
  const { rows } = await db.executeSql("SELECT FROM payments WHERE job = $1", [id]);
  return `state ${job.state}, payments ${rows.length}`;
}

async function awaitFinished(queue, id) {
  while (!FINAL_STATES.includes((await healthy.findJobs(queue, { id }))[0].state)) {
    await sleep(POLL_MS);
  }
}

// Returns whether the job has changed after `finish` had brought it to a final state.
async function isRevived(queue, queueOptions, finish) {
  await healthy.createQueue(queue, queueOptions);
  const job = { group: { id: "customer" } };
  const ids = await healthy.insert(queue, [job, job], { returnId: true });

  const proxy = await startProxy();
  const delayed = await startBoss({ host: "127.0.0.1", port: proxy.port });
  await delayed.work(queue, WORK_OPTIONS, pay);
  const statement = await proxy.held;
  const id = ids.find((candidate) => statement.includes(candidate));
  await finish(queue, id);
  await awaitFinished(queue, id);
  const before = await describe(queue, id);
  console.log(`${queue}: during the delay: ${before}`);

  proxy.release();
  await delayed.drain(queue);
  await delayed.stop();
  await awaitFinished(queue, id);
  const after = await describe(queue, id);
  console.log(`${queue}: after the delay:  ${after}`);
  return after !== before;
}

const results = [
  await isRevived("cancel", {}, (queue, id) => healthy.cancel(queue, id)),
  await isRevived("expiry", { expireInSeconds: 3 }, (queue) => healthy.work(queue, WORK_OPTIONS, pay)),
];
if (results.includes(true)) {
  console.log("BUG: a job has run after it was cancelled or completed");
  process.exit(EXIT_BUG);
}
console.log("OK: both jobs have kept their final state");
process.exit(0);

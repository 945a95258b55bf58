// An application that accepts pg-boss jobs over HTTP, and works them.
// It notes what happens in the table `events`, which the rules in ../pg-boss.toml compare with the jobs.
const http = require("node:http");
const { json } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");
const { Pool } = require("pg");
const { PgBoss } = require("pg-boss");

const settings = JSON.parse(process.env.SETTINGS);
// lock_timeout gets the default of PostgreSQL back. Without the idle timeout, a client that is cut off can keep its row locks for hours.
const DATABASE = { host: "db", user: "postgres", options: "-c lock_timeout=0 -c idle_in_transaction_session_timeout=30s" };
// No run has enough faults to use up this many retries.
const RETRY_LIMIT = 1000;
const DELAY_S = 2;
const OVERRUN_MS = 1500 * DELAY_S;
const START_RETRY_MS = 2000;
// Most of the CPU time of a run goes into polls.
const POLL_S = 5;

const logError = (error) => console.log("error:", error.message);
const pool = new Pool({ ...DATABASE, max: 3, idleTimeoutMillis: 0 });
pool.on("error", logError);
pool.on("connect", (client) => client.on("error", logError));
const ownDb = { executeSql: (text, values) => pool.query(text, values) };

const boss = new PgBoss({
  ...DATABASE,
  max: settings.connections,
  useListenNotify: settings.notify,
  persistQueueStats: settings.statistics,
  superviseIntervalSeconds: settings.supervise_s,
  monitorIntervalSeconds: settings.supervise_s,
  maintenanceIntervalSeconds: settings.maintenance_s,
  flowIntervalSeconds: settings.supervise_s,
});
boss.on("error", logError);
boss.on("warning", (warning) => console.log("warning:", warning.message));

function record(db, event, { data, id, retryCount }) {
  return db.executeSql("INSERT INTO events (event, name, job, attempt) VALUES ($1, $2, $3, $4)", [event, data.name, id, retryCount]);
}

async function sendInTransaction(queue, data, ending) {
  const client = await pool.connect();
  const db = { executeSql: (text, values) => client.query(text, values) };
  try {
    await client.query("BEGIN");
    await record(db, "ordered", { data });
    await boss.send(queue, data, { db });
    await client.query(ending);
    client.release();
  } catch (error) {
    client.release(error);
    throw error;
  }
}

async function sendAndCancel(queue, data) {
  const id = await boss.send(queue, data);
  await sleep(settings.job_ms);
  const { affected } = await boss.cancel(queue, id);
  return { id, isCancelled: affected === 1 };
}

// Returns the event that says what pg-boss has promised, or null if it has promised nothing.
async function submit(data) {
  const { queue, key } = data;
  const part = (suffix) => ({ ...data, name: `${data.name}.${suffix}`, whole: data.name });
  const send = async (options) => ((await boss.send(queue, data, options)) ? "accepted" : null);
  switch (data.send) {
    case "commit":
      await sendInTransaction(queue, data, "COMMIT");
      return "accepted";
    case "rollback":
      await sendInTransaction(queue, data, "ROLLBACK");
      return null;
    case "insert":
      await boss.insert(queue, [{ data }, { data: part("a") }, { data: part("b"), priority: 1 }]);
      return "accepted";
    case "flow":
      await boss.flow([
        { ref: "a", name: "plain", data: part("a") },
        { ref: "b", name: "transactional", data: part("b") },
        { ref: "child", name: queue, data, dependsOn: ["a", "b"] },
      ]);
      return "accepted";
    case "publish":
      await boss.publish("news", data);
      return "accepted";
    case "upsert":
      await boss.upsert(queue, data, { singletonKey: `upsert-${key}` });
      return null;
    case "cancel":
      return (await sendAndCancel(queue, data)).isCancelled ? "cancelled" : "accepted";
    case "resume":
      await boss.resume(queue, (await sendAndCancel(queue, data)).id);
      return "accepted";
    case "defer":
      return send({ startAfter: DELAY_S });
    case "throttle":
      return send({ singletonKey: `throttle-${key}`, singletonSeconds: DELAY_S });
    case "debounce":
      return send({ singletonKey: `debounce-${key}`, singletonSeconds: DELAY_S, singletonNextSlot: true });
    case "group":
      return send({ group: { id: key } });
    case "key":
      return send({ singletonKey: key });
    case "expire":
      return send({ expireInSeconds: DELAY_S });
    case "doom":
      return send({ retryLimit: 1 });
    default:
      return send({});
  }
}

async function runJob(job, transaction) {
  const { data } = job;
  const isFirstAttempt = job.retryCount === 0;
  await record(ownDb, "started", job);
  await sleep(data.send === "expire" && isFirstAttempt ? OVERRUN_MS : settings.job_ms);
  await record(transaction ?? ownDb, "worked", job);
  const isRedriven = job.sourceRootId !== null;
  if ((data.work === "retry" && isFirstAttempt) || (data.send === "doom" && !isRedriven)) {
    throw new Error("the job fails on purpose");
  }
  if (transaction && data.work === "complete") {
    await boss.complete(job.name, job.id, null, { db: transaction });
  }
}

async function runBatch(jobs, transaction) {
  for (const job of jobs) {
    await runJob(job, transaction);
  }
}

async function runEach(jobs) {
  const outcomes = await Promise.allSettled(jobs.map((job) => runJob(job)));
  return outcomes.map(({ status, reason }, index) => ({ id: jobs[index].id, status: status === "fulfilled" ? "completed" : "failed", output: reason }));
}

async function startWorkers() {
  const common = {
    includeMetadata: true,
    batchSize: settings.batch,
    localConcurrency: settings.concurrency,
    burstWhenBatchFull: true,
    pollingIntervalSeconds: POLL_S,
    notifyPollingIntervalSeconds: 2 * POLL_S,
  };
  const handler = settings.per_job ? runEach : (jobs) => runBatch(jobs);
  await boss.work("plain", { ...common, perJobResults: settings.per_job, [settings.group_limit]: 1 }, handler);
  await boss.work("keyed", { ...common, perJobResults: settings.per_job }, handler);
  await boss.work("transactional", { ...common, transactional: true }, runBatch);
}

async function start() {
  const options = {
    retryLimit: RETRY_LIMIT,
    ...(settings.backoff && { retryBackoff: true, retryDelayMax: DELAY_S }),
    ...(settings.heartbeat ? { heartbeatSeconds: 10, expireInSeconds: 60 } : { expireInSeconds: 10 }),
    deadLetter: "dead",
    notify: settings.notify,
    partition: settings.partition,
  };
  await pool.query("CREATE TABLE IF NOT EXISTS events (at timestamptz DEFAULT clock_timestamp(), event text, name text, job uuid, attempt int)");
  await boss.start();
  await boss.createQueue("dead");
  await boss.createQueue("keyed", { ...options, policy: settings.policy });
  for (const queue of ["plain", "transactional"]) {
    await boss.createQueue(queue, options);
    await boss.subscribe("news", queue);
  }
  await boss.schedule("plain", "*/10 * * * * *", { name: "tick", send: "schedule" }, { precision: settings.precision });
  await startWorkers();
}

const stop = () => boss.stop({ graceful: settings.stop_ms > 0, timeout: settings.stop_ms });

async function startWithRetries() {
  for (;;) {
    try {
      return await start();
    } catch (error) {
      logError(error);
      await stop().catch(logError);
      await sleep(START_RETRY_MS);
    }
  }
}

// A restart may outlive its request, so the next one has to wait for it.
let lastStart;
function restart() {
  lastStart = lastStart.then(stop).catch(logError).then(startWithRetries);
  return lastStart;
}

async function respond(request) {
  const [, resource, key] = request.url.split("/");
  switch (resource) {
    case "restart":
      return restart();
    case "redrive":
      return boss.redrive("dead");
    case "count":
      return (await boss.findJobs("keyed", { key })).length;
    default: {
      const data = { ...(await json(request)), key, limit: settings.group_limit };
      const event = await submit(data);
      if (event) {
        await record(ownDb, event, { data });
      }
      return event;
    }
  }
}

async function handle(request, response) {
  try {
    response.end(JSON.stringify((await respond(request)) ?? null));
  } catch (error) {
    // The outcome is unknown: PostgreSQL may have committed.
    response.writeHead(503).end(error.message);
  }
}

async function serve() {
  process.on("SIGTERM", () => stop().catch(logError).then(() => process.exit(0)));
  lastStart = startWithRetries();
  await lastStart;
  http.createServer({ keepAliveTimeout: 0 }, handle).listen(Number(process.env.PORT));
}

serve();

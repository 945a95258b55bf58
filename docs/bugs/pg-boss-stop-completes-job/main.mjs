// The program of ./reproduce. It stops pg-boss during a job, and a proxy closes one connection to PostgreSQL.
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { PgBoss } from "pg-boss";

const [socketFolder, option] = process.argv.slice(2);
const isControl = option === "--control";
const EXIT_BUG = 3;
const JOB_MS = 60_000;
const STOP_TIMEOUT_MS = 1000;
// The proxy recognizes the statement by this text.
const SHUTDOWN_ERROR = "pg-boss shut down while active";

let hasSeenStatement = false;
const proxy = net.createServer((client) => {
  const server = net.connect(`${socketFolder}/.s.PGSQL.5432`);
  server.pipe(client);
  client.on("close", () => server.destroy());
  client.on("data", (request) => {
    const isTarget = !hasSeenStatement && request.includes(SHUTDOWN_ERROR);
    hasSeenStatement ||= isTarget;
    if (isTarget && !isControl) {
      console.log("the proxy closes the connection on which stop() fails the job");
      client.destroy();
    } else {
      server.write(request);
    }
  });
});
await once(proxy.listen(0, "127.0.0.1"), "listening");

const boss = new PgBoss({ host: "127.0.0.1", port: proxy.address().port, user: "postgres" });
boss.on("error", (error) => console.log("error event:", error.message));
await boss.start();
await boss.createQueue("reports");
const id = await boss.send("reports");

const started = Promise.withResolvers();
await boss.work("reports", async ([job]) => {
  console.log("the handler starts");
  started.resolve();
  job.signal.addEventListener("abort", () => console.log("the signal of the job is aborted"));
  await sleep(JOB_MS, null, { signal: job.signal });
  console.log("the handler has finished");
});
await started.promise;
await boss.stop({ timeout: STOP_TIMEOUT_MS, close: false });
if (!hasSeenStatement) {
  throw new Error("the proxy did not see the statement");
}

const [job] = await boss.findJobs("reports", { id });
if (job.state === "completed") {
  console.log("BUG: the job is completed, although its only attempt was aborted");
  process.exit(EXIT_BUG);
}
console.log(`OK: the job has the state ${job.state}`);
process.exit(0);

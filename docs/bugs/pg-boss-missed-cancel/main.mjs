// The program of ./reproduce. It cancels active jobs while their first attempt fails.
import { setTimeout as sleep } from "node:timers/promises";
import { PgBoss } from "pg-boss";

const [socketFolder, option] = process.argv.slice(2);
const isControl = option === "--control";
const EXIT_BUG = 3;
const JOBS = 100;
const MAX_OFFSET_MS = 5;
const QUEUE = "mails";

const boss = new PgBoss({ host: socketFolder, user: "postgres" });
await boss.start();
await boss.createQueue(QUEUE);

const missed = [];
for (let round = 0; round < JOBS; round++) {
  const id = await boss.send(QUEUE);
  const [job] = await boss.fetch(QUEUE);
  // work() makes the same call when a handler throws.
  const failing = boss.fail(QUEUE, job, new Error("the attempt fails on purpose"));
  if (isControl) {
    await failing;
  } else {
    // Planning the statement takes a moment, so the rounds try different offsets.
    await sleep(round % MAX_OFFSET_MS);
  }
  const { affected } = await boss.cancel(QUEUE, id);
  await failing;

  const [retry] = await boss.fetch(QUEUE);
  if (retry) {
    missed.push(affected);
    await boss.complete(QUEUE, retry);
  }
}

if (missed.length > 0) {
  console.log(`BUG: ${missed.length} of ${JOBS} jobs were fetched again after cancel(), which returned affected: ${[...new Set(missed)]}`);
  process.exit(EXIT_BUG);
}
console.log(`OK: all ${JOBS} jobs were cancelled`);
process.exit(0);

#!/usr/bin/env node
// Adds and processes empty BullMQ jobs for make queues. `understudy help bench workloads` describes the protocol of a driver.
import assert from "node:assert/strict";
import { once } from "node:events";

import { Queue, Worker } from "bullmq";

import { waitUntil } from "../drivers/steps.js";

const [port, concurrency, jobs] = process.argv.slice(2).map(Number);
const warmUpJobs = 1000;

const connection = { host: "127.0.0.1", port };
const queue = new Queue("jobs", { connection }).on("error", assert.ifError);
const worker = new Worker("jobs", async () => {}, { connection, concurrency }).on("error", assert.ifError);
const completed = new Set();
worker.on("completed", (job) => completed.add(job.id));

/**
 * Adds jobs, and waits until they have completed.
 * @param {number} count
 * @returns {Promise<number[]>} the seconds that each call of add took
 */
async function run(count) {
  const total = completed.size + count;
  const latencies = [];
  let unsent = count;
  const produce = async () => {
    while (unsent-- > 0) {
      const sent = performance.now();
      await queue.add("job", {});
      latencies.push((performance.now() - sent) / 1000);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, produce));
  await waitUntil("all jobs have completed", () => completed.size === total);
  return latencies;
}

await run(warmUpJobs);
console.log("ready");
await once(process.stdin.resume(), "end");

const began = performance.now();
const latencies = await run(jobs);
const seconds = (performance.now() - began) / 1000;

const counts = await queue.getJobCounts("completed", "active", "failed");
assert.deepEqual(counts, { completed: warmUpJobs + jobs, active: 0, failed: 0 });
process.stdout.write(JSON.stringify({ seconds, latencies }), () => process.exit(0));

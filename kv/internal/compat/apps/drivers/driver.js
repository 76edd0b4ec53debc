// Runs the main paths of Node.js applications. See ../apps_test.go for the protocol.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";

import KeyvRedis from "@keyv/redis";
import { createAdapter } from "@socket.io/redis-adapter";
import BeeQueue from "bee-queue";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import Redis from "ioredis";
import Keyv from "keyv";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { createClient } from "redis";
import Redlock from "redlock";
import { Server } from "socket.io";
import { io } from "socket.io-client";

import { repeat, waitUntil } from "./steps.js";

const connection = { host: "127.0.0.1", port: Number(process.argv[3]) };
const url = `redis://${connection.host}:${connection.port}`;

/** @type {Record<string, () => Promise<void>>} */
const apps = {
  async bullmq() {
    const queue = new Queue("jobs", { connection });
    const events = new QueueEvents("jobs", { connection, lastEventId: "0" });
    const worker = new Worker("jobs", async (job) => {
      if (job.data.failOnce && job.attemptsMade === 0) throw new Error("a planned failure");
      return job.data.number;
    }, { connection, concurrency: 4 });
    const completed = [];
    events.on("completed", ({ returnvalue }) => completed.push(returnvalue));
    for (const emitter of [queue, events, worker]) emitter.on("error", assert.ifError);

    const options = [{}, { delay: 200 }, { priority: 3 }];
    const jobs = await repeat((i) => queue.add("job", { number: i, failOnce: i % 4 === 0 }, { attempts: 2, ...options[i % 3] }));
    const job = (/** @type {number} */ number) => ({ name: "job", queueName: "jobs", data: { number } });
    await new FlowProducer({ connection }).add({ ...job(jobs), children: [job(jobs + 1)] });
    await waitUntil("all jobs have completed", () => completed.length >= jobs + 2);
    assert.deepEqual(completed.sort((a, b) => a - b), [...Array(jobs + 2).keys()]);
    assert.equal(await queue.getCompletedCount(), jobs + 2);
  },

  async "bee-queue"() {
    const queue = new BeeQueue("jobs", { redis: connection, activateDelayedJobs: true }).on("error", assert.ifError);
    const results = [];
    queue.on("job succeeded", (_, result) => results.push(result));
    queue.process(4, async (job) => job.data.number);
    const jobs = await repeat((i) => queue.createJob({ number: i }).delayUntil(Date.now() + 200 * (i % 2)).save());
    await waitUntil("all jobs have succeeded", () => results.length >= jobs);
    assert.deepEqual(results.sort((a, b) => a - b), [...Array(jobs).keys()]);
    assert.equal((await queue.checkHealth()).succeeded, jobs);
    if (jobs <= 512) { // their IDs are a small set of integers
      assert.deepEqual((await queue.getJobs("succeeded", { size: jobs })).map((job) => job.data.number), results);
    }
  },

  async "socket.io"() {
    const servers = [];
    for (let i = 0; i < 2; i++) {
      const adapter = createAdapter(await createClient({ url }).connect(), await createClient({ url }).connect());
      servers.push(new Server(createServer().listen(0, "127.0.0.1"), { adapter }));
      await once(servers[i].httpServer, "listening");
    }
    const received = [];
    const socket = io(`ws://127.0.0.1:${servers[1].httpServer.address().port}`).on("number", (n) => received.push(n));
    await once(socket, "connect");
    await waitUntil("both servers have subscribed", async () => (await servers[0].of("/").adapter.serverCount()) === 2);
    const sent = await repeat(async (i) => {
      servers[0].emit("number", i);
      await waitUntil(`message ${i} has arrived`, () => received.length > i);
    });
    assert.equal((await servers[0].fetchSockets()).length, 1);
    assert.deepEqual(received, [...Array(sent).keys()]);
  },

  async "connect-redis"() {
    const store = new RedisStore({ client: await createClient({ url }).connect() });
    const sessions = await repeat(async (i) => {
      await store.set(`id${i}`, { cookie: {}, user: i });
      await store.touch(`id${i}`, { cookie: {} });
      assert.equal((await store.get(`id${i}`)).user, i);
    });
    assert.equal(await store.length(), sessions);
  },

  async "rate-limiter-flexible"() {
    const limiter = new RateLimiterRedis({ storeClient: new Redis(connection), points: 40, duration: 600 });
    await repeat(async (i) => {
      const [allowed, result] = await limiter.consume("user").then((r) => [true, r], (r) => [false, r]);
      assert.deepEqual([allowed, result.consumedPoints], [i < 40, i + 1], result);
    });
  },

  async redlock() {
    const client = new Redis(connection);
    const redlock = new Redlock([client], { retryCount: 0 }).on("clientError", assert.ifError);
    await repeat(async (i) => {
      const lock = await redlock.lock("lock", 30_000);
      await assert.rejects(redlock.lock("lock", 30_000));
      assert.equal(await client.incr("count"), i + 1);
      await (await lock.extend(30_000)).unlock();
    });
  },

  async keyv() {
    const keyv = new Keyv(new KeyvRedis(url)).on("error", assert.ifError);
    const pairs = await repeat((i) => keyv.setMany([{ key: `a${i}`, value: i }, { key: `b${i}`, value: -i - 1, ttl: 600_000 }]));
    for (let i = 0; i < pairs; i++) assert.deepEqual(await keyv.getMany([`a${i}`, `b${i}`]), [i, -i - 1]);
  },

  async "node-redis-cache"() {
    const reader = await createClient({ url, RESP: 3, clientSideCache: {} }).connect();
    const writer = await createClient({ url }).connect();
    const writes = await repeat(async (i) => {
      await writer.set("key", i);
      await waitUntil("the cache returns the new value", async () => (await reader.get("key")) === String(i));
      await reader.get("key");
    });
    assert(reader.clientSideCache.stats().hitCount > writes / 2, "the cache is not used");
  },
};

await apps[process.argv[2]]();
process.exit(0);

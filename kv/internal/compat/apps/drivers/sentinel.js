// Runs Node.js libraries through Sentinels. See ../sentinel_test.go for the protocol.
import assert from "node:assert/strict";

import { repeat, waitUntil } from "./steps.js";

const sentinels = process.env.SENTINELS.split(" ").map((host) => ({ host, port: Number(process.argv[3]) }));
const { PASSWORD: password, SENTINEL_PASSWORD: sentinelPassword } = process.env;

/** @param {Error} error */
function report(error) {
  console.log(String(error));
}

/**
 * Writes a new key in each step, and returns the number of keys.
 * @param {{set: (key: string, value: string) => Promise<unknown>}} client
 * @returns {Promise<number>}
 */
function writeKeys(client) {
  return repeat((i) => waitUntil("the write succeeds", () => client.set(String(i), "x").then(() => true, report)));
}

/** @param {object} timeouts */
async function nodeRedis(timeouts) {
  const { createSentinel } = await import("redis6");
  const client = createSentinel({
    name: "mymaster",
    sentinelRootNodes: sentinels,
    nodeClientOptions: { password },
    sentinelClientOptions: { password: sentinelPassword, ...timeouts },
  });
  await client.on("error", report).connect();
  const writes = await writeKeys(client);
  assert.equal(await client.dbSize(), writes, "a write is lost");
}

/** @type {Record<string, () => Promise<void>>} */
const apps = {
  async "sentinel-ioredis"() {
    const { default: Redis } = await import("ioredis");
    const timeouts = { failoverDetector: true, sentinelCommandTimeout: 500, connectTimeout: 1000, disconnectTimeout: 500 };
    const client = new Redis({ sentinels, name: "mymaster", password, sentinelPassword, ...timeouts }).on("error", report);
    const writes = await writeKeys(client);
    assert.equal(await client.dbsize(), writes, "a write is lost");
  },

  "sentinel-node-redis": () => nodeRedis({ pingInterval: 1000, socket: { connectTimeout: 1000, socketTimeout: 2000 } }),

  // Without timeouts, only an event of its Sentinel makes the library leave a silent master.
  "sentinel-node-redis-defaults": () => nodeRedis({}),
};

await apps[process.argv[2]]();
process.exit(0);

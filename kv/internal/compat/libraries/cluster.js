// Runs a cluster client with its default settings for cluster_test.go. The arguments are a task, the addresses of some nodes
// with commas between them, and the prefix of the keys to write.
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout } from "node:timers/promises";

const [task, addressList, prefix] = process.argv.slice(2);
const addresses = addressList.split(",").map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});

/** @returns {Promise<import("ioredis").Cluster>} */
async function ioredis() {
  const { Cluster } = await import("ioredis");
  const client = new Cluster(addresses).on("error", () => {}); // its commands report their own errors
  await once(client, "ready");
  return client;
}

/** @returns {Promise<import("@valkey/valkey-glide").GlideClusterClient>} */
async function glide() {
  const { GlideClusterClient, Logger } = await import("@valkey/valkey-glide");
  Logger.init("off");
  return GlideClusterClient.createClient({ addresses });
}

/** @returns {Promise<{incr: (key: string) => Promise<number>}>} */
async function nodeRedis() {
  const { createCluster } = await import("redis");
  const client = createCluster({ rootNodes: addresses.map((socket) => ({ socket })) }).on("error", () => {});
  await client.connect();
  return client;
}

/**
 * Starts 50 writes per second until the input ends, and prints the outcome of each.
 * @param {{incr: (key: string) => Promise<number>}} client
 */
async function write(client) {
  /** @type {Promise<void>[]} */
  const writes = [];
  const timer = setInterval(() => {
    const outcome = client.incr(`${prefix}${task}-${writes.length % 500}`).then(() => "ok", (error) => JSON.stringify(String(error)));
    writes.push(outcome.then(console.log));
  }, 20);
  await once(process.stdin.resume(), "end");
  clearInterval(timer);
  await Promise.race([Promise.all(writes), setTimeout(30_000)]); // a library that has lost its master may wait forever
}

/** @type {Record<string, () => Promise<void>>} */
const tasks = {
  ioredis: () => ioredis().then(write),
  "node-redis": () => nodeRedis().then(write),
  "valkey-glide": () => glide().then(write),

  // Prints the results of dbsize and of a scan after writing 200 keys.
  async "glide-keys"() {
    const { ClusterScanCursor } = await import("@valkey/valkey-glide");
    const client = await glide();
    for (let i = 0; i < 100; i++) {
      await client.mset({ [`plain:${i}`]: "v", [`ruled:${i}`]: "v" });
    }
    let scanned = 0;
    for (let cursor = new ClusterScanCursor(); !cursor.isFinished(); ) {
      const [next, keys] = await client.scan(cursor);
      cursor = next;
      scanned += keys.length;
    }
    console.log(await client.dbsize(), scanned);
  },

  // Prints how many subscribers a channel with one subscriber has.
  async "glide-subscribers"() {
    await (await ioredis()).subscribe("counted");
    const [{ numSub }] = await (await glide()).pubsubNumSub(["counted"]);
    console.log(numSub);
  },

  // Prints how many servers and sockets the first of two servers finds. Each has one client.
  async "socket.io"() {
    const { Server } = await import("socket.io");
    const { io } = await import("socket.io-client");
    const { createAdapter } = await import("@socket.io/redis-adapter");
    const start = async () => {
      const http = createServer().listen(0, "127.0.0.1");
      const subscriber = await ioredis();
      const server = new Server(http, { adapter: createAdapter(await ioredis(), subscriber) });
      await subscriber.subscribe("ready"); // it is confirmed after the adapter's subscriptions
      io(`http://127.0.0.1:${http.address().port}`);
      await once(server, "connection");
      return server;
    };
    const [first] = await Promise.all([start(), start()]);
    console.log(await first.of("/").adapter.serverCount(), (await first.fetchSockets()).length);
  },
};

await tasks[task]();
process.exit();

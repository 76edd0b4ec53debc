// Runs the tasks of libraries_test.go with a Node.js library. It prints "connected", then reads lines of the form
// "task key id", and answers each with a number or "failed: reason".
import { createInterface } from "node:readline";

const [library, url, cluster, lifetime] = process.argv.slice(2);

// Both libraries report a lost connection as an event, in addition to failing its commands.
const ignore = () => {};

const libraries = {
  async ioredis() {
    const { Redis, Cluster } = await import("ioredis");
    const c = cluster === "true"
      ? new Cluster([url], { retryDelayOnFailover: 0 })
      : new Redis(url, { autoResendUnfulfilledCommands: false });
    c.on("error", ignore);
    return {
      string: (key) => c.incr(key).then(() => c.get(key)),
      hash: (key) => c.hincrby(key, "field", 1).then(() => c.hgetall(key)).then((all) => all.field),
      list: (key, id) => c.rpush(key, id).then(() => c.lrange(key, 0, -1)).then((all) => all.length),
      set: (key, id) => c.sadd(key, id).then(() => c.smembers(key)).then((all) => all.length),
      zset: (key) => c.zincrby(key, 1, "member").then(() => c.zrange(key, 0, 0, "WITHSCORES")).then((all) => all[1]),
      transaction: (key) => c.multi().incrby(key, 1000).decrby(key, 999).exec().then((replies) => replies[1][1]),
      pop: (key) => c.blpop(key, 0).then((popped) => popped[1]),
      expiry: (key, id) => c.set(key + id, "x", "PX", lifetime).then(() => c.pttl(key + id)),
    };
  },

  async "node-redis"() {
    const { createClient, createCluster } = await import("redis");
    const c = cluster === "true" ? createCluster({ rootNodes: [{ url }] }) : createClient({ url });
    await c.on("error", ignore).connect();
    const expiration = { type: "PX", value: Number(lifetime) };
    return {
      string: (key) => c.incr(key).then(() => c.get(key)),
      hash: (key) => c.hIncrBy(key, "field", 1).then(() => c.hGetAll(key)).then((all) => all.field),
      list: (key, id) => c.rPush(key, id).then(() => c.lRange(key, 0, -1)).then((all) => all.length),
      set: (key, id) => c.sAdd(key, id).then(() => c.sMembers(key)).then((all) => all.length),
      zset: (key) => c.zIncrBy(key, 1, "member").then(() => c.zRangeWithScores(key, 0, 0)).then((all) => all[0].score),
      transaction: (key) => c.multi().incrBy(key, 1000).decrBy(key, 999).exec().then((replies) => replies[1]),
      pop: (key) => c.blPop(key, 0).then((popped) => popped.element),
      expiry: (key, id) => c.set(key + id, "x", { expiration }).then(() => c.pTTL(key + id)),
    };
  },

  async "node-redis-cache"() {
    const { createClient, createCluster } = await import("redis");
    const options = { RESP: 3, clientSideCache: {} };
    const c = cluster === "true" ? createCluster({ rootNodes: [{ url }], ...options }) : createClient({ url, ...options });
    await c.on("error", ignore).connect();
    return { read: (key) => c.get(key).then(Number), hits: async () => c.clientSideCache.stats().hitCount };
  },

  async "ioredis-replicas"() {
    const { Cluster } = await import("ioredis");
    const c = new Cluster([url], { retryDelayOnFailover: 0, scaleReads: "slave", slotsRefreshInterval: 1000 });
    c.on("error", ignore);
    return { read: (key) => c.get(key).then(Number) };
  },

  async "node-redis-replicas"() {
    const { createCluster } = await import("redis");
    const c = createCluster({ rootNodes: [{ url }], useReplicas: true });
    await c.on("error", ignore).connect();
    return { read: (key) => c.get(key).then(Number) };
  },
};

const tasks = await libraries[library]();
console.log("connected");
for await (const line of createInterface({ input: process.stdin })) {
  const [task, key, id] = line.split(" ");
  console.log(await tasks[task](key, id).then(String, (error) => `failed: ${JSON.stringify(String(error))}`));
}
process.exit();

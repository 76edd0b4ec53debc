// Sends a test's commands through ioredis. See ../libraries_test.go for the protocol.
import { createInterface } from "node:readline";

import Redis from "ioredis";

/**
 * @param {{sentinels: string[] | null, port: number, password: string, timeout: number}} settings
 * @returns {Redis}
 */
function connect({ sentinels, port, password, timeout }) {
  const servers = sentinels
    ? { sentinels: sentinels.map((host) => ({ host, port })), name: "mymaster", sentinelPassword: password }
    : { host: "127.0.0.1", port };
  // ioredis discovers the Sentinel of a frozen host too, and socketTimeout does not apply to Sentinels.
  const sentinelTimeouts = { sentinelCommandTimeout: 500, connectTimeout: 1000, disconnectTimeout: 500 };
  const timeouts = timeout ? { socketTimeout: timeout, ...sentinelTimeouts } : {};
  // An error event reports a failed connection, which fails no command.
  return new Redis({ ...servers, ...timeouts, password }).on("error", () => {});
}

/**
 * @param {Redis} client
 * @param {[string, ...(string | number)[]][]} commands
 * @param {boolean} atomic
 * @returns {Promise<unknown>}
 */
async function execute(client, commands, atomic) {
  if (commands.length === 1) {
    return client.call(...commands[0]);
  }
  const calls = commands.map(([name, ...words]) => [name.toLowerCase(), ...words]);
  const results = await (atomic ? client.multi(calls) : client.pipeline(calls)).exec();
  const failed = results.find(([error]) => error);
  if (failed) {
    throw failed[0];
  }
  return results.at(-1)[1];
}

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const settings = JSON.parse((await lines.next()).value);
const shared = connect(settings);
const blocking = connect(settings);
for await (const line of lines) {
  const { id, commands, atomic } = JSON.parse(line);
  execute(commands[0][0] === "BRPOP" ? blocking : shared, commands, atomic).then(
    (reply) => console.log(JSON.stringify({ id, reply })),
    (error) => console.log(JSON.stringify({ id, error: String(error) })),
  );
}
process.exit(0);

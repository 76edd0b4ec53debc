// The protocol of the Node.js drivers. See ../apps_test.go.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Repeats a step until the input is closed, and returns the number of steps.
 * @param {(i: number) => Promise<unknown>} step
 * @returns {Promise<number>}
 */
export async function repeat(step) {
  let i = 0;
  for (process.stdin.resume(); !process.stdin.readableEnded; await sleep(10)) {
    await step(i++);
    console.log("step");
  }
  return i;
}

/**
 * @param {string} what
 * @param {() => boolean | Promise<boolean>} done
 */
export async function waitUntil(what, done) {
  for (const deadline = Date.now() + 90_000; !(await done()); await sleep(5)) {
    assert(Date.now() < deadline, `timed out waiting until ${what}`);
  }
}

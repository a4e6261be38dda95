// Predictions from a release of choir. choir.d.ts describes the interface.
//
// Each release has a WebAssembly instance of its own. An instance's memory never shrinks, so only
// this lets free return it; and a file that exhausts it cannot harm other releases.

import "./wasm_exec.js";
import { encodeRequest } from "./request.js";

/** @import { Release, Source } from "./choir.js" */

/**
 * A running choir.wasm. Its functions return JSON.
 * @typedef {object} Program
 * @property {(file: Uint8Array) => string} load
 * @property {(request: string) => string} predict
 * @property {() => void} stop
 */

/** @type {Promise<WebAssembly.Module> | undefined} */
let compiled;

/** @type {typeof import("./choir.js").load} */
export async function load(file, { wasm } = {}) {
  const [bytes, module] = await Promise.all([read(file), wasm ? compile(wasm) : compileOwn()]);
  const program = await start(module);
  try {
    return releaseOf(program, decodeReply(program.load(bytes)));
  } catch (error) {
    program.stop();
    throw error;
  }
}

/**
 * @param {Program | undefined} program
 * @param {Omit<Release, "predict" | "free">} about
 * @returns {Release}
 */
function releaseOf(program, about) {
  return {
    ...about,
    predict(values, options = {}) {
      const request = encodeRequest(values, options, about.image);
      if (!program) throw new Error(`release ${about.name} was freed; load it again`);
      return decodeReply(program.predict(request));
    },
    free() {
      program?.stop();
      program = undefined;
    },
  };
}

/** @param {string | undefined} text undefined if Go has ended during the call */
function decodeReply(text) {
  if (text === undefined) throw new Error("choir.wasm has stopped, probably for lack of memory");
  const reply = JSON.parse(text);
  if ("error" in reply) throw new Error(reply.error);
  return reply.value;
}

/**
 * @param {WebAssembly.Module} module
 * @returns {Promise<Program>}
 */
async function start(module) {
  const go = new Go();
  const instance = await WebAssembly.instantiate(module, go.importObject);
  // Go's timers would keep the instance alive.
  const stop = () => go._scheduledTimeouts.forEach((timer) => clearTimeout(timer));
  // Go can reach only global names. It calls this one as soon as it runs.
  const name = `choir${Math.random()}`;
  go.argv = ["choir", name];
  try {
    return await new Promise((resolve, reject) => {
      /** @type {(load: Program["load"], predict: Program["predict"]) => void} */
      const ready = (load, predict) => resolve({ load, predict, stop });
      Reflect.set(globalThis, name, ready);
      go.run(instance).then(() => reject(new Error("choir.wasm stopped while starting")), reject);
    });
  } finally {
    Reflect.deleteProperty(globalThis, name);
  }
}

/** Compiles the choir.wasm beside this module once. A failed download is tried again. */
function compileOwn() {
  compiled ??= compile(new URL("./choir.wasm", import.meta.url)).catch((error) => {
    compiled = undefined;
    throw error;
  });
  return compiled;
}

/** @param {Source | WebAssembly.Module} wasm */
async function compile(wasm) {
  if (wasm instanceof WebAssembly.Module) return wasm;
  return WebAssembly.compile(/** @type {BufferSource} */ (await read(wasm)));
}

/**
 * @param {Source} source
 * @returns {Promise<Uint8Array>}
 */
async function read(source) {
  if (source instanceof Uint8Array) return source;
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  if (typeof source !== "string" && !(source instanceof URL)) {
    throw new TypeError("expected a file as a Uint8Array, an ArrayBuffer, a URL or a path");
  }
  const address = String(source);
  if (globalThis.process?.versions?.node && !/^(https?|data|blob):/i.test(address)) {
    const name = "node:fs/promises"; // in a variable, so that bundlers leave it alone
    const fs = await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
    return fs.readFile(address.startsWith("file:") ? new URL(address) : address);
  }
  const response = await fetch(source);
  if (!response.ok) throw new Error(`get ${address}: status ${response.status}`);
  return new Uint8Array(await response.arrayBuffer());
}

// Run by TestModule, which makes the files.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { load } from "choir";

const path = "models/purchase-int8.safetensors";
const file = readFileSync(path);
const row = { PageValues: 20, Month: "Nov", Weekend: true };
const purchase = await load(path);
const answer = purchase.predict(row);

test("a release describes itself", () => {
  assert.deepEqual([purchase.name, purchase.variant, purchase.image], ["purchase", "int8", ""]);
  assert.ok(purchase.inputs.includes("Month") && !purchase.inputs.includes("Revenue"));
  assert.deepEqual(purchase.labels, []);
});

test("files come as bytes, paths and URLs", async () => {
  const wasm = readFileSync("node_modules/choir/choir.wasm");
  for (const [source, options] of [[file], [new Uint8Array(file).buffer], [pathToFileURL(path)],
    [`data:;base64,${file.toString("base64")}`], [file, { wasm }], [file, { wasm: new WebAssembly.Module(wasm) }]]) {
    assert.deepEqual((await load(source, options)).predict(row), answer);
  }
});

test("bad files are refused", async () => {
  const header = (text) => Buffer.concat([new Uint8Array(BigUint64Array.of(BigInt(text.length)).buffer), Buffer.from(text)]);
  for (const bad of [new Uint8Array(), file.subarray(0, -1), "index.html", "absent", 7, null,
    header(`{"a":${"[".repeat(9000)}${"]".repeat(9000)}}`)]) {
    await assert.rejects(load(bad), Error);
  }
  await assert.rejects(load(file, { wasm: file }), WebAssembly.CompileError);
  assert.deepEqual(purchase.predict(row), answer);
});

test("bad values and options throw, and the release goes on", () => {
  const circle = [];
  circle.push(circle);
  for (const [want, values, options] of [
    [/no values were given/, {}], [/expected an object/, null], [/expected an object/, [1]], [/expected an object/, new Map()],
    [/Colour/, { Colour: 1 }], [/PageValues/, { PageValues: "many" }], [/not finite/, { PageValues: Infinity }],
    [/got Date/, { Month: new Date() }], [/got Array/, { Month: circle }], [/got Uint8Array/, { Month: new Uint8Array(1) }],
    [/option k/, row, { k: 3 }], [/option items/, row, { items: 0 }], [/option items/, row, { items: 1.5 }],
    [/option reasons/, row, { reasons: "yes" }], [/option exclude/, row, { exclude: "1" }],
    [/option candidates/, row, { candidates: [2 ** 60] }], [/options/, row, null],
  ]) {
    assert.throws(() => purchase.predict(values, options), want);
    assert.deepEqual(purchase.predict(row), answer);
  }
});

test("null, undefined and NaN are missing, and an unknown category warns", () => {
  const without = purchase.predict({ Weekend: true });
  for (const missing of [null, undefined, NaN]) {
    assert.deepEqual(purchase.predict({ Weekend: true, PageValues: missing }), without);
  }
  assert.match(purchase.predict({ Month: "Smarch" }).warnings[0], /Smarch.*treated as missing/);
});

test("large ids keep their digits, and rounded ones are refused", async () => {
  const { predict } = await load("ids.safetensors");
  const id = 1152921504606847000n;
  assert.deepEqual(predict({ history: [id] }), predict({ history: [String(id)] }));
  assert.notDeepEqual(predict({ history: [id] }), predict({ history: [id + 1n] }));
  assert.deepEqual(predict({ history: [] }, { items: 1, candidates: [id + 1n] }).items, [String(id + 1n)]);
  assert.throws(() => predict({ history: [Number(id)] }), /history/);
});

test("an image is a file", async () => {
  const { predict, image } = await load("pets.safetensors");
  const png = readFileSync("noise.png");
  assert.deepEqual(predict({ [image]: png }), predict({ [image]: png.toString("base64") }));
  assert.throws(() => predict({ [image]: png.subarray(0, 99) }), /image/);
});

test("free returns the memory, and leaves other releases alone", async (t) => {
  const instantiate = t.mock.method(WebAssembly, "instantiate");
  const release = await load("models/questions-float32.safetensors");
  const memory = new WeakRef((await instantiate.mock.calls[0].result).exports.mem);
  instantiate.mock.resetCalls();
  for (let i = 0; i < 500; i++) release.predict({ text: "Where is my card?" });
  const collected = async () => {
    await new Promise(setImmediate);
    globalThis.gc();
    return memory.deref() === undefined;
  };
  assert.ok(!await collected());
  release.free();
  release.free();
  assert.ok(await collected());
  assert.throws(() => release.predict({ text: "card" }), /was freed/);
  assert.deepEqual(purchase.predict(row), answer);
});

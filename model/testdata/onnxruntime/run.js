// Runs ONNX models with onnxruntime. Standard input has what to run, a JSON array of
// {file, feeds: {NAME: {type, dims, data}}}; standard output gets as many of
// {outputs: {NAME: {dims, data}}} or {error}.
'use strict';
const ort = require(require.resolve('onnxruntime-node', {paths: [process.argv[2]]}));
const fs = require('fs');

const arrays = {float32: Float32Array, int64: BigInt64Array, bool: Uint8Array, string: Array};

// tensor makes a tensor; JSON has null for NaN.
function tensor({type, dims, data}) {
  const value = {float32: v => v === null ? NaN : v, int64: BigInt}[type] || (v => v);
  return new ort.Tensor(type, arrays[type].from(data, value), dims);
}

async function run({file, feeds}) {
  const session = await ort.InferenceSession.create(file, {intraOpNumThreads: 1, interOpNumThreads: 1, logSeverityLevel: 3});
  const tensors = Object.fromEntries(Object.entries(feeds).map(([name, t]) => [name, tensor(t)]));
  const outputs = {};
  for (const [name, t] of Object.entries(await session.run(tensors)))
    outputs[name] = {dims: t.dims, data: Array.from(t.data, Number)};
  await session.release();
  return {outputs};
}

(async () => {
  const results = [];
  for (const c of JSON.parse(fs.readFileSync(0)))
    results.push(await run(c).catch(e => ({error: String(e.message || e)})));
  process.stdout.write(JSON.stringify(results));
})();

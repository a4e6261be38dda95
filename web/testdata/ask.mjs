// Asks the examples of answers_test.go, in Node.js or in a page.

import { load } from "./node_modules/choir/choir.js";

// All releases are loaded at once.
export async function answers(examples) {
  const releases = await Promise.all(examples.map(({ file }) => load(file)));
  return examples.map(({ questions }, i) => questions.map(({ values, options }) => {
    try {
      return releases[i].predict(values, options);
    } catch (error) {
      return { error: error.message };
    }
  }));
}

// Milliseconds. A page's clock is coarse, so each sample is the mean of all questions.
export async function times([{ file, questions }]) {
  let start = performance.now();
  const release = await load(file);
  const loading = performance.now() - start;
  const samples = [];
  for (let i = 0; i < 41; i++) {
    start = performance.now();
    for (const { values } of questions) release.predict(values);
    samples.push((performance.now() - start) / questions.length);
  }
  release.free();
  samples.sort((a, b) => a - b);
  return { load: loading, median: samples[20], predictions: samples.length * questions.length };
}

// A service worker that stores the page with its models, and serves them from then on.

// Change the version with any file. Browsers then fetch all files again, so they always fit each other.
const prefix = "gift-shelf-";
const version = `${prefix}2`;

const files = [
  "./",
  "index.html",
  "shop.css",
  "shop.js",
  "node_modules/choir/choir.js",
  "node_modules/choir/request.js",
  "node_modules/choir/wasm_exec.js",
  "node_modules/choir/choir.wasm",
  "models/recommend-float32.safetensors",
  "models/recommend-items.txt",
  "models/questions-int8.safetensors",
];

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));

worker.addEventListener("install", (event) => {
  const requests = files.map((file) => new Request(file, { cache: "no-cache" }));
  event.waitUntil(caches.open(version).then((cache) => cache.addAll(requests)));
});

worker.addEventListener("activate", (event) => event.waitUntil(deleteEarlierVersions()));

worker.addEventListener("fetch", (event) => {
  const stored = caches.match(event.request, { cacheName: version, ignoreSearch: true });
  event.respondWith(stored.then((response) => response ?? fetch(event.request)));
});

async function deleteEarlierVersions() {
  for (const name of await caches.keys()) {
    if (name.startsWith(prefix) && name !== version) await caches.delete(name);
  }
}

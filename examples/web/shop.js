// A shop's page that recommends gifts and answers questions on the visitor's device.

import { load } from "./node_modules/choir/choir.js";

/** @import { Release } from "./node_modules/choir/choir.js" */

/**
 * The shop's reply to each intent of the questions model that it has one for.
 * @type {Map<string | undefined, string>}
 */
const replies = new Map([
  ["transaction_charged_twice", "Sorry about that. Send us the order number and we will refund the second charge."],
  ["request_refund", "Send the gift back within 30 days and we will refund the full price."],
  ["Refund_not_showing_up", "A refund takes up to five working days to reach your account."],
  ["declined_card_payment", "Check the card's expiry date and limit, or try another card."],
  ["pending_card_payment", "A payment stays pending until we send your parcel."],
  ["card_payment_fee_charged", "We charge no fee for cards. Your bank may charge one for payments abroad."],
  ["visa_or_mastercard", "We take both Visa and Mastercard."],
  ["apple_pay_or_google_pay", "Apple Pay and Google Pay both work at the checkout."],
  ["card_arrival", "Your shop card comes by post, within a week of your order."],
  ["card_delivery_estimate", "Your shop card comes by post, within a week of your order."],
  ["lost_or_stolen_card", "Call us now. We will block your shop card and send a new one."],
]);
const noReply = "We cannot answer that automatically. Please write to us and we will reply.";
// The model names one of its intents whatever it is asked. Below this probability it is guessing.
const sure = 0.9;

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
const typed = (id) => /** @type {HTMLInputElement} */ (element(id)).value.trim();

/**
 * Lets the visitor search and fill a basket, and offers what goes with it.
 * @param {Release} recommender
 * @param {string[]} names of the items 1, 2, …
 */
function sell(recommender, names) {
  const catalogue = new Map(names.map((name, i) => [String(i + 1), name]));
  /** @type {Set<string>} the newest item last */
  const basket = new Set();

  /**
   * @param {string} id of the list
   * @param {string[]} items
   */
  function list(id, items) {
    element(id).replaceChildren(...items.map((item) => {
      const row = document.createElement("li");
      const name = row.appendChild(document.createElement("span"));
      const button = row.appendChild(document.createElement("button"));
      name.textContent = catalogue.get(item) ?? item;
      button.textContent = basket.has(item) ? "Remove" : "Add";
      button.ariaLabel = `${button.textContent} ${name.textContent}`;
      button.onclick = () => {
        if (!basket.delete(item)) basket.add(item);
        show();
      };
      return row;
    }));
  }

  function show() {
    const words = typed("search").toLowerCase().split(/\s+/);
    const found = [...catalogue].filter(([, name]) => words.every((word) => name.includes(word)));
    const chosen = [...basket];
    const { items = [] } = recommender.predict({ history: chosen.map(Number) }, { items: 4, exclude: chosen });
    list("found", found.slice(0, 4).map(([item]) => item));
    list("basket", chosen);
    list("offers", items);
  }

  element("search").oninput = show;
  show();
}

/** @param {Release} questions */
function answer(questions) {
  element("ask").onsubmit = (event) => {
    event.preventDefault();
    const text = typed("question");
    if (!text) return void element("reply").replaceChildren();
    const { label, probabilities = [] } = questions.predict({ text });
    element("reply").textContent = (Math.max(...probabilities) >= sure && replies.get(label)) || noReply;
  };
}

async function itemNames() {
  const response = await fetch("models/recommend-items.txt");
  if (!response.ok) throw new Error(`get ${response.url}: status ${response.status}`);
  return (await response.text()).trimEnd().split("\n");
}

/** Has offline.js store the page, and returns whether it did. Browsers want HTTPS or localhost. */
async function store() {
  const registration = await navigator.serviceWorker?.register("offline.js").catch(() => undefined);
  const worker = registration?.active ?? registration?.waiting ?? registration?.installing;
  if (!worker) return Boolean(navigator.serviceWorker?.controller);
  while (worker.state !== "activated" && worker.state !== "redundant") {
    await new Promise((resolve) => worker.addEventListener("statechange", resolve, { once: true }));
  }
  return worker.state === "activated";
}

try {
  const [recommender, questions, names] = await Promise.all([
    load("models/recommend-float32.safetensors"),
    load("models/questions-int8.safetensors"),
    itemNames(),
  ]);
  sell(recommender, names);
  answer(questions);
  document.querySelector("main")?.removeAttribute("hidden");
  element("status").textContent = "Ready.";
  if (await store()) element("status").textContent = "Ready. This page also works offline.";
} catch (error) {
  element("status").textContent = `The shop could not load. ${error}`;
}

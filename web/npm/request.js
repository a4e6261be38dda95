// Requests for package bridge. JSON.stringify alone would refuse a bigint, make Infinity a missing
// value, and give a rounded id the look of an exact one.

/** @import { Item, Options, Value } from "./choir.js" */

/**
 * @param {Readonly<Record<string, Value>>} values
 * @param {Options} options
 * @param {string} image name of the input that takes a file
 * @returns {string}
 */
export function encodeRequest(values, options, image) {
  if (kindOf(values) !== "Object") throw new TypeError("inputs: expected an object of values by name");
  const fields = Object.entries(values).map(([name, value]) => {
    const isFile = name === image && value instanceof Uint8Array;
    return `${JSON.stringify(name)}:${isFile ? encodeFile(value) : encodeValue(name, value)}`;
  });
  return `{"values":{${fields.join()}},${JSON.stringify(checked(options)).slice(1)}`;
}

/** @param {Options} options */
function checked(options) {
  if (kindOf(options) !== "Object") throw new TypeError("options: expected an object");
  const { items, reasons = false, exclude, candidates, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw new TypeError(`option ${unknown}: expected items, exclude, candidates or reasons`);
  }
  if (items !== undefined && !(Number.isSafeInteger(items) && items > 0)) {
    throw new RangeError("option items: expected a positive integer");
  }
  if (typeof reasons !== "boolean") throw new TypeError("option reasons: expected true or false");
  return {
    items,
    reasons,
    exclude: itemNames("exclude", exclude),
    candidates: itemNames("candidates", candidates),
  };
}

/**
 * @param {string} option
 * @param {readonly Item[] | undefined} items
 */
function itemNames(option, items) {
  if (items === undefined) return undefined;
  /** @param {unknown} item */
  const exact = (item) => ["string", "bigint"].includes(typeof item) || Number.isSafeInteger(item);
  if (!Array.isArray(items) || !Array.from(items).every(exact)) {
    throw new TypeError(`option ${option}: expected an array of strings, bigints or safe integers`);
  }
  return items.map(String);
}

/**
 * @param {string} name
 * @param {Value} value
 */
function encodeValue(name, value) {
  if (!Array.isArray(value)) return encodeScalar(name, value);
  return `[${Array.from(value, (item) => encodeScalar(name, item)).join()}]`;
}

/**
 * @param {string} name
 * @param {unknown} value
 */
function encodeScalar(name, value) {
  if (value === null || value === undefined || Number.isNaN(value)) return "null";
  switch (typeof value) {
    case "string":
      return JSON.stringify(value);
    case "boolean":
    case "bigint":
      return String(value);
    case "number":
      if (!Number.isFinite(value)) throw new RangeError(`input ${name}: ${value} is not finite`);
      return Number.isSafeInteger(value) ? String(value) : value.toExponential();
  }
  throw new TypeError(`input ${name}: got ${kindOf(value)}; expected a string, number, bigint or boolean`);
}

/** @param {Uint8Array} file */
function encodeFile(file) {
  const chunk = 8192; // a call takes only so many arguments
  let text = "";
  for (let i = 0; i < file.length; i += chunk) {
    text += String.fromCharCode(...file.subarray(i, i + chunk));
  }
  return `"${btoa(text)}"`;
}

/** @param {unknown} value */
function kindOf(value) {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

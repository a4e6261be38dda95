/** A file's bytes, or where it is: a URL, or in Node.js also a path. */
export type Source = Uint8Array | ArrayBuffer | URL | string;

/** Give ids above 2^53 as a bigint or a string. A string may spell a value of any column. */
export type Scalar = string | number | bigint | boolean;

/**
 * An input's value. null, undefined and NaN are missing values. A history is an array, the oldest
 * item first; its items are numbers unless the schema lists them by name. An image is a
 * Uint8Array with a PNG or JPEG file.
 */
export type Value = Scalar | null | undefined | readonly Scalar[] | Uint8Array;

/** A recommender's item, as files name it. */
export type Item = string | number | bigint;

export interface Options {
  /** Number of items that a recommender offers, 1 to 100. Default: 10. */
  items?: number;
  /** Items that a recommender must not offer. */
  exclude?: readonly Item[];
  /** The only items that a recommender may offer. */
  candidates?: readonly Item[];
  /** Whether to name the inputs that contributed most. */
  reasons?: boolean;
}

/** A node's outputs for one row. Which ones there are depends on the model's label. */
export interface Answer {
  /** For a yes-or-no label: the probability of yes. */
  probability?: number;
  /** Whether the probability reaches the job's `alert`. */
  alert?: boolean;
  /** The most likely class; empty below the job's `unsure`. */
  label?: string;
  /** In the order of the release's `labels`. */
  probabilities?: number[];
  /** For a numeric label: the value, in its own unit. */
  value?: number;
  /** The prediction interval, if the job has `quantiles`. */
  window?: number[];
  /** A recommender's items, the best first. Empty strings fill the list if too few are allowed. */
  items?: string[];
  scores?: number[];
  /** The inputs that contributed most, if asked for. Empty strings fill the list to three. */
  reasons?: string[];
  /** Values that the release does not know, and what it used instead. */
  warnings: string[];
}

/** A loaded release. It shares no memory with others. */
export interface Release {
  readonly name: string;
  /** Such as float32 or int8. */
  readonly variant: string;
  /** Names of the columns other than the label. */
  readonly inputs: readonly string[];
  /** The label's categories. */
  readonly labels: readonly string[];
  /** Name of the input that takes an image; empty if there is none. */
  readonly image: string;
  /** Answers for one row of values by column name. After an error the release still works. */
  predict(values: Readonly<Record<string, Value>>, options?: Options): Answer;
  /** Lets the garbage collector take the release's memory. predict then throws. */
  free(): void;
}

export interface LoadOptions {
  /** choir.wasm. Default: the file beside this module, which is compiled once. */
  wasm?: Source | WebAssembly.Module;
}

/** Loads a file of `choir model pull` or `choir train --out`. */
export function load(file: Source, options?: LoadOptions): Promise<Release>;

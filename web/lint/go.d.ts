/** What choir.js uses of the class that Go's wasm_exec.js defines. */
declare class Go {
  argv: string[];
  importObject: WebAssembly.Imports;
  _scheduledTimeouts: Map<number, ReturnType<typeof setTimeout>>;
  run(instance: WebAssembly.Instance): Promise<void>;
}

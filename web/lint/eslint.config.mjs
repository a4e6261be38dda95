import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
  { files: ["web/npm/**"], languageOptions: { globals: { ...globals["shared-node-browser"], Go: "readonly" } } },
  { files: ["web/testdata/**"], languageOptions: { globals: globals.node } },
  { files: ["examples/web/shop.js"], languageOptions: { globals: globals.browser } },
  { files: ["examples/web/offline.js"], languageOptions: { globals: globals.serviceworker } },
];

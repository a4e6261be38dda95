// Package view formats output that several command groups share: release variants, spent privacy
// budgets, and the state of nodes and their tables. Its structs are part of the JSON output, so
// their keys must never change. Output that only one command group prints belongs in that group's
// package.
package view

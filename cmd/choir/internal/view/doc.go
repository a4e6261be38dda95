// Package view formats what the commands of several groups show: variants of releases, spent
// privacy, the state of nodes and their tables. Its structs are part of the JSON output, so their
// keys never change. What only one group shows stays in that group's package.
package view

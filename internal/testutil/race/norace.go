//go:build !race

// Package race reports whether the race detector is enabled. The detector slows programs down and
// increases their memory use, so tests skip their time and memory limits under it.
package race

// Enabled is true in a program that was built with the race detector.
const Enabled = false

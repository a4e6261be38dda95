//go:build !race

// Package race tells tests whether they run under the race detector. It makes programs slower and
// larger, so tests skip their limits on time and memory then.
package race

// Enabled is true in a program that was built with the race detector.
const Enabled = false

//go:build race

package race

// Watches is true in a program that was built with the race detector.
const Watches = true

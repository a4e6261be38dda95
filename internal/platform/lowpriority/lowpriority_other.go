//go:build !linux

package lowpriority

// Run runs f. Threads have no portable priority.
func Run(f func()) { f() }

//go:build !linux

package lowpriority

// Run calls f at normal priority, because there is no portable way to set a thread's priority.
func Run(f func()) { f() }

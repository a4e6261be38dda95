// Package faulty has one finding for each kind of check.
package faulty

import "sync"

// Copy copies a lock, which only go vet notices.
func Copy(sync.Mutex) {}

// Add has no body, and its assembly names an argument that does not exist.
func Add(x int64)

func unused() {}

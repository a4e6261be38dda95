//go:build !linux

package engine

import "go.etcd.io/bbolt"

// releaseMapping leaves the file's pages to the system.
func releaseMapping(*bbolt.Tx) {}

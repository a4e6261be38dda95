//go:build !linux

package store

import (
	"go.etcd.io/bbolt"
)

// releaseMapping leaves the file's pages to the system.
func releaseMapping(*bbolt.Tx) {}

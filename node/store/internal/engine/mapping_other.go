//go:build !linux

package engine

import "go.etcd.io/bbolt"

// releaseMapping does nothing on this platform; the operating system manages the mapped pages.
func releaseMapping(*bbolt.Tx) {}

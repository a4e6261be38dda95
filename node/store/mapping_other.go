//go:build !linux

package store

// releaseMapping leaves the file's pages to the system.
func (s *Store) releaseMapping() {}

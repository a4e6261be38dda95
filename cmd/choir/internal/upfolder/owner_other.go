//go:build !unix

package upfolder

// isOwnedByUser always returns true on systems where files have no numeric owner.
func isOwnedByUser(string) bool { return true }

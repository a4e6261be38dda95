//go:build !unix

package upfolder

// isOwnedByUser trusts every file where files have no numeric owner.
func isOwnedByUser(string) bool { return true }

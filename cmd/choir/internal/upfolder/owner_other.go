//go:build !unix

package upfolder

// isOwn trusts every file where files have no numeric owner.
func isOwn(string) bool { return true }

//go:build !unix

package groupaccess

// Revoke does nothing, because this system has no group permissions.
func Revoke(dir, marker string, names ...string) (revoked bool, err error) { return false, nil }

//go:build !unix

package lockdir

// Lock does nothing: only Unix has the locks that it needs.
func Lock(path string) (unlock func(), err error) { return func() {}, nil }

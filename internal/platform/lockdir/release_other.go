//go:build !unix

package lockdir

import "os"

// Release does nothing on this platform. It is needed only on Unix, where a child process can keep
// a closed file locked.
func Release(*os.File) {}

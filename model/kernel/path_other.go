//go:build !amd64 && !arm64

package kernel

// available lists the paths that this processor supports, with the fastest last.
func available() []*path { return []*path{portable} }

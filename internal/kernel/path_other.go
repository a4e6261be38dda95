//go:build !amd64 && !arm64

package kernel

// available lists the kernel implementations that this processor supports. On this architecture,
// there is only the pure Go one.
func available() []*path { return []*path{portable} }

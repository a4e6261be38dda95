package kernel

// available lists the paths of this processor, the fastest last. Every arm64 processor has NEON.
func available() []*path { return []*path{portable, neon} }

var neon = newNEON()

// newNEON returns the NEON path, which uses plain Go for the kernels that it lacks.
func newNEON() *path {
	p := *portable
	p.name, p.width = "neon", 4
	return &p
}

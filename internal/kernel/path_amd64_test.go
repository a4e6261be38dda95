package kernel

import "golang.org/x/sys/cpu"

// tested returns the code paths that this processor supports, plus the path that it would use
// without VNNI.
func tested() []*path {
	paths := available()
	if cpu.X86.HasAVX512VNNI && paths[len(paths)-1].name == "avx512" {
		without := avx512(false)
		without.name = "avx512 without VNNI"
		paths = append(paths, without)
	}
	return paths
}

// peakOf returns the loop that measures a core's peak throughput with a code path's vector
// instructions, and the vector width.
func peakOf(p *path) (loop func(n int), width int) {
	switch p.name {
	case "avx512":
		return peakAVX512, 16
	case "avx2":
		return peakAVX2, 8
	}
	return nil, 0
}

package kernel

import (
	"math"
	"unsafe"
)

var (
	boostingAVX2 = boostingAssembly(logisticGradientsAVX2, packGradientsAVX2, groupBinsAVX2,
		addMultiplesAVX2, addInt64AVX2, branchAVX2)
	boostingAVX512 = boostingAssembly(logisticGradientsAVX512, packGradientsAVX512, groupBinsAVX512,
		addMultiplesAVX512, addInt64AVX512, branchAVX512)
)

// boostingAssembly adapts the assembly kernels, which see a GradPair as one 64-bit lane.
func boostingAssembly(
	logistic func(d []int64, logits, y []float32),
	pack func(dst, d []int64, offset, dropped, hessianBits uint64) (fractions, wholes int64),
	group func(cells, bins []uint16, first, top, shift, reciprocal, limit uint16),
	addMultiples func(dst, x []uint16, y []uint8, factor uint16),
	addInt64 func(dst, x []int64),
	branch func(places []uint8, bins []uint16, right *[32]uint64, node uint8),
) boostingKernels {
	return boostingKernels{
		logisticGradients: func(d []GradPair, logits, y []float32) { logistic(asLanes(d), logits, y) },
		packGradients: func(dst []int64, d []GradPair, p Packing) (fractions, wholes int64) {
			return pack(dst, asLanes(d), p.Offset.lane(), p.Dropped.lane(), p.HessianBits)
		},
		groupBins: func(cells, bins []uint16, g BinGroups) {
			// For such small numbers, x/stride is the high half of (x+1)·⌊65535/stride⌋.
			group(cells, bins, g.First, math.MaxUint8-g.Tails, g.Shift+1, math.MaxUint16/g.Stride,
				g.Last-g.Tails)
		},
		addMultiples: addMultiples,
		addInt64:     addInt64,
		branch:       branch,
	}
}

func asLanes(d []GradPair) []int64 {
	return unsafe.Slice((*int64)(unsafe.Pointer(unsafe.SliceData(d))), len(d))
}

func (p GradPair) lane() uint64 { return uint64(uint32(p.H))<<32 | uint64(uint32(p.G)) }

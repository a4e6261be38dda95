package kernel

import "golang.org/x/sys/cpu"

//go:generate go -C gen run . ..

// available lists the kernel implementations that this processor supports, with the fastest last.
func available() []*path {
	paths := []*path{portable}
	x := cpu.X86
	if !x.HasAVX2 || !x.HasFMA || !x.HasBMI2 || !x.HasPOPCNT {
		return paths
	}
	paths = append(paths, avx2)
	if x.HasAVX512F && x.HasAVX512BW && x.HasAVX512DQ && x.HasAVX512VL {
		paths = append(paths, avx512(x.HasAVX512VNNI))
	}
	return paths
}

// avx2 implements the kernels with AVX2 instructions. Its int8 assembly handles only whole SIMD
// vectors, so pure Go code processes any elements that are left over.
var avx2 = &path{
	name:       "avx2",
	width:      8,
	product:    func(p product) { p.tiled(tilesAVX2, 8) },
	transpose:  strided(transposeAVX2),
	strips:     stripsAVX2,
	boosting:   boostingAVX2,
	tilesNT:    tilesNTAVX2,
	panel:      panelAVX2,
	axpby:      axpbyAVX2,
	axpy:       axpyAVX2,
	scale:      scaleAVX2,
	add:        addAVX2,
	multiply:   multiplyAVX2,
	multiplyTo: multiplyToAVX2,
	shift:      shiftAVX2,
	affine:     affineAVX2,
	dot:        dotAVX2,
	sum:        sumAVX2,
	maxAbs:     maxAbsAVX2,
	max:        maxAVX2,
	move: func(dst, src Grid, rows, cols, n int, add bool) {
		moveAVX2(&dst.Data[0], 4*dst.Row, 4*dst.Column, &src.Data[0], 4*src.Row, 4*src.Column, rows, cols,
			n, boolToInt(add))
	},
	maxPool: func(dst, src []float32, p Pool) {
		maxPoolAVX2(&dst[0], &src[0], p.Columns, p.Channels, p.Kernel, 4*p.Step, 4*p.Width)
	},
	routePool: func(dst, grad, src, top []float32, p Pool, add bool) {
		routePoolAVX2(&dst[0], &grad[0], &src[0], &top[0], boolToInt(add), p.Columns, p.Channels,
			p.Kernel,
			4*p.Step, 4*p.Width)
	},
	relu:        reluAVX2,
	relu6:       relu6AVX2,
	hardSigmoid: hardSigmoidAVX2,
	hardSwish:   hardSwishAVX2,
	depthwise:   depthwiseOf(depthwiseAVX2),
	winograd:    winogradOf(winograd2AVX2, winograd4AVX2, winograd6AVX2),
	expSum:      expSumAVX2,
	sigmoid:     sigmoidAVX2,
	tanh:        tanhAVX2,
	gelu:        geluAVX2,
	softmaxRows: softmaxRowsAVX2,
	lstmGrad:    lstmGradAVX2,
	partialDots: partialDotsAVX2,
	reluGrad:    reluGradAVX2,
	sigmoidGrad: sigmoidGradAVX2,
	tanhGrad:    tanhGradAVX2,
	momentum:    momentumAVX2,
	adaptive: func(w, m, v, g []float32, s AdaptiveStep) {
		adaptiveAVX2(w, m, v, g, s.KeepM, s.AddM, s.KeepV, s.AddV, s.Rate, s.Root, s.Epsilon, s.Shrink)
	},
	toFixed:         toFixedAVX2,
	toFixedRandomly: toFixedRandomlyAVX2,
	fromFixed:       fromFixedAVX2,
	quantise: func(q []int8, x []float32, inverse float32) {
		whole := len(q) &^ 7
		quantiseAVX2(q[:whole], x[:whole], inverse)
		quantiseGo(q[whole:], x[whole:], inverse)
	},
	axpyInt8: func(dst []float32, q []int8, a float32) {
		whole := len(dst) &^ 7
		if whole < len(dst) {
			axpyInt8Go(dst[whole:], q[whole:], a)
		}
		axpyInt8AVX2(dst[:whole], q, a)
	},
	quantiseRow:  quantiseRowAVX2,
	rowInt8:      rowInt8AVX2,
	productInt8:  productInt8AVX2,
	rescalesInt8: true,
	rescale:      rescaleAVX2,
	exchange:     exchangeAVX2,
	addRows:      addRowsAVX2,
	addDots:      tiledDots(widenAVX2, dotTileAVX2, dotRowsAVX2),
	addScaled: func(acc []int64, q []int32, w int32) {
		whole := len(acc) &^ 3
		addScaledAVX2(acc[:whole], q[:whole], w)
		addScaledGo(acc[whole:], q[whole:], w)
	},
	addScaledDouble: func(acc []float64, q []int32, w float64) {
		whole := len(acc) &^ 3
		addScaledDoubleAVX2(acc[:whole], q[:whole], w)
		addScaledDoubleGo(acc[whole:], q[whole:], w)
	},
}

// avx512 returns the AVX-512 implementation of the kernels. If the processor lacks the VNNI
// instructions, int8 matrix products use the AVX2 code.
func avx512(vnni bool) *path {
	p := &path{
		name:       "avx512",
		width:      16,
		product:    func(p product) { p.tiled(tilesAVX512, 16) },
		transpose:  strided(transposeAVX512),
		strips:     stripsAVX512,
		boosting:   boostingAVX512,
		axpby:      axpbyAVX512,
		axpy:       axpyAVX512,
		scale:      scaleAVX512,
		add:        addAVX512,
		multiply:   multiplyAVX512,
		multiplyTo: multiplyToAVX512,
		shift:      shiftAVX512,
		affine:     affineAVX512,
		dot:        dotAVX512,
		sum:        sumAVX512,
		maxAbs:     maxAbsAVX512,
		max:        maxAVX512,
		move: func(dst, src Grid, rows, cols, n int, add bool) {
			moveAVX512(&dst.Data[0], 4*dst.Row, 4*dst.Column, &src.Data[0], 4*src.Row, 4*src.Column, rows,
				cols, n, boolToInt(add))
		},
		maxPool: func(dst, src []float32, p Pool) {
			maxPoolAVX512(&dst[0], &src[0], p.Columns, p.Channels, p.Kernel, 4*p.Step, 4*p.Width)
		},
		routePool: func(dst, grad, src, top []float32, p Pool, add bool) {
			routePoolAVX512(&dst[0], &grad[0], &src[0], &top[0], boolToInt(add), p.Columns, p.Channels,
				p.Kernel, 4*p.Step, 4*p.Width)
		},
		relu:        reluAVX512,
		relu6:       relu6AVX512,
		hardSigmoid: hardSigmoidAVX512,
		hardSwish:   hardSwishAVX512,
		depthwise:   depthwiseOf(depthwiseAVX512),
		winograd:    winogradOf(winograd2AVX512, winograd4AVX512, winograd6AVX512),
		expSum:      expSumAVX512,
		sigmoid:     sigmoidAVX512,
		tanh:        tanhAVX512,
		gelu:        geluAVX512,
		softmaxRows: softmaxRowsAVX2,
		lstmGrad:    lstmGradAVX2,
		partialDots: partialDotsAVX2,
		reluGrad:    reluGradAVX512,
		sigmoidGrad: sigmoidGradAVX512,
		tanhGrad:    tanhGradAVX512,
		momentum:    momentumAVX512,
		adaptive: func(w, m, v, g []float32, s AdaptiveStep) {
			adaptiveAVX512(w, m, v, g, s.KeepM, s.AddM, s.KeepV, s.AddV, s.Rate, s.Root, s.Epsilon, s.Shrink)
		},
		toFixed:         toFixedAVX512,
		toFixedRandomly: toFixedRandomlyAVX512,
		fromFixed:       fromFixedAVX512,
		quantise:        quantiseAVX512,
		axpyInt8:        axpyInt8AVX512,
		quantiseRow:     quantiseRowAVX512,
		rowInt8:         rowInt8AVX2,
		productInt8:     productInt8AVX2,
		rescalesInt8:    true,
		rescale:         rescaleAVX512,
		exchange:        exchangeAVX512,
		addRows:         addRowsAVX512,
		addDots:         tiledDots(widenAVX512, dotTileAVX512, dotRowsAVX512),
		addScaled: func(acc []int64, q []int32, w int32) {
			whole := len(acc) &^ 7
			addScaledAVX512(acc[:whole], q[:whole], w)
			addScaledGo(acc[whole:], q[whole:], w)
		},
		addScaledDouble: func(acc []float64, q []int32, w float64) {
			whole := len(acc) &^ 7
			addScaledDoubleAVX512(acc[:whole], q[:whole], w)
			addScaledDoubleGo(acc[whole:], q[whole:], w)
		},
	}
	if vnni {
		p.productInt8, p.rescalesInt8 = productInt8VNNI, false
	}
	return p
}

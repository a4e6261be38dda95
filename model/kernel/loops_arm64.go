package kernel

// setLoopsNEON gives a path the NEON kernels that walk along vectors.
func (p *path) setLoopsNEON() {
	p.axpby, p.axpy, p.scale = axpbyNEON, axpyNEON, scaleNEON
	p.add, p.multiply, p.multiplyTo = addNEON, multiplyNEON, multiplyToNEON
	p.dot, p.sum, p.maxAbs, p.max = dotNEON, sumNEON, maxAbsNEON, maxNEON
	p.maxPool, p.routePool = maxPoolNEON, routePoolNEON
	p.relu, p.expSum, p.sigmoid, p.tanh = reluNEON, expSumNEON, sigmoidNEON, tanhNEON
	p.reluGrad, p.sigmoidGrad, p.tanhGrad = reluGradNEON, sigmoidGradNEON, tanhGradNEON
	p.momentum = momentumNEON
	p.adaptive = func(w, m, v, g []float32, s AdaptiveStep) {
		adaptiveNEON(w, m, v, g, s.KeepM, s.AddM, s.KeepV, s.AddV, s.Rate, s.Root, s.Epsilon, s.Shrink)
	}
	p.toFixed, p.toFixedRandomly, p.fromFixed = toFixedNEON, toFixedRandomlyNEON, fromFixedNEON
	p.quantise, p.rescale = quantiseNEON, rescaleNEON
	p.axpyInt8, p.productInt8 = axpyInt8NEON, productInt8NEON
	p.addScaled, p.addScaledDouble = addScaledNEON, addScaledDoubleNEON
}

// productInt8NEON passes all rows over a stripe of weights that fits the first-level cache.
func productInt8NEON(dst []int32, a []int8, packed []int32, m, n, k int) {
	const stripe = 4096 // words
	stride := Int8Stride(k)
	words := stride / 4
	columns := max(16, stripe/words&^15)
	for j := 0; j < n; j += columns {
		for i := range m {
			rowInt8NEON(dst[i*n+j:][:min(columns, n-j)], &a[i*stride], &packed[n+j], 4*n, words)
		}
	}
}

func maxPoolNEON(dst, src []float32, p Pool) {
	n := p.Channels
	p.each(func(window, at int) {
		copy(dst[window:][:n], src[at:])
	}, func(window, at int) {
		out := dst[window:][:n]
		maximumNEON(out, out, src[at:][:n])
	})
}

func routePoolNEON(dst, grad, src, top []float32, p Pool, add bool) {
	n := p.Channels
	p.each(func(int, int) {}, func(window, at int) {
		to := dst[at:][:n]
		if !add {
			clear(to)
		}
		routeMaximumNEON(to, grad[window:][:n], src[at:][:n], top[window:][:n])
	})
}

package kernel

// setLoopsNEON sets the path's vector kernels to their NEON implementations.
func (p *path) setLoopsNEON() {
	p.axpby, p.axpy, p.scale = axpbyNEON, axpyNEON, scaleNEON
	p.add, p.multiply, p.multiplyTo = addNEON, multiplyNEON, multiplyToNEON
	p.dot, p.sum, p.maxAbs, p.max = dotNEON, sumNEON, maxAbsNEON, maxNEON
	p.maxPool, p.routePool = maxPoolNEON, routePoolNEON
	p.relu, p.expSum, p.sigmoid, p.tanh = reluNEON, expSumNEON, sigmoidNEON, tanhNEON
	p.reluGrad, p.sigmoidGrad, p.tanhGrad = reluGradNEON, sigmoidGradNEON, tanhGradNEON
	p.gelu, p.shift, p.affine = geluNEON, shiftNEON, affineNEON
	p.momentum = momentumNEON
	p.adaptive = func(w, m, v, g []float32, s AdaptiveStep) {
		adaptiveNEON(w, m, v, g, s.KeepM, s.AddM, s.KeepV, s.AddV, s.Rate, s.Root, s.Epsilon, s.Shrink)
	}
	p.toFixed, p.toFixedRandomly, p.fromFixed = toFixedNEON, toFixedRandomlyNEON, fromFixedNEON
	p.quantise, p.rescale = quantiseNEON, rescaleNEON
	p.axpyInt8, p.productInt8 = axpyInt8NEON, productInt8NEON
	p.quantiseRow, p.rowInt8 = nil, rowByPanelsNEON
	p.addScaled, p.addScaledDouble = addScaledNEON, addScaledDoubleNEON
}

// rowByPanelsNEON implements path.rowInt8.
func rowByPanelsNEON(dst []int32, a []int8, packed []int32) {
	for j, at := 0, panelOutputs; j < len(dst); j, at = j+panelOutputs, at+panelWords(len(a)) {
		rowInt8NEON(dst[j:min(j+panelOutputs, len(dst))], &a[0], &packed[at], 4*panelOutputs, len(a)/4)
	}
}

// productInt8NEON computes an int8 matrix product with NEON. It multiplies all input rows by one
// block of packed weights before it moves to the next block.
func productInt8NEON(p int8Product) {
	stride := Int8Stride(p.k)
	for j := 0; j < p.n; j += panelOutputs {
		weights := &p.panel(j)[panelOutputs]
		for i := range p.m {
			rowInt8NEON(p.dst[i*p.dstStride+j:][:min(panelOutputs, p.n-j)], &p.a[i*stride], weights,
				4*panelOutputs, stride/4)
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

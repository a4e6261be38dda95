package kernel

// panelTile is an assembly kernel that multiplies a few rows of matrix `a` by one panel (a narrow
// group of columns) of matrix `b`. Each result is a sum of k products. The kernel also prefetches
// memory from the address `ahead`, one float for every two that it reads from `b`. Strides are in
// bytes. `flags` is a combination of flagAdd, flagScale, flagReLU and flagBias.
type panelTile func(dst *float32, dstStride int, a *float32, aRow int, b, ahead *float32, k int,
	alpha float32, bias *float32, flags int)

// panelAVX2 multiplies matrix p.a by one panel (a narrow group of columns) of matrix p.b. It splits
// the inner dimension k into the same parts as product.tiled, so the two give bit-identical
// results.
//
// The rows of p.a are processed in groups, called stripes. Without prefetching, the first stripe
// would wait for each part of the panel to load from main memory. To hide that latency, the first
// two stripes each prefetch half of the next part.
func panelAVX2(p product, next []float32) {
	const width, lowest, highest = 16, 4, 6
	parts := (p.k + maxDepth - 1) / maxDepth
	limit := (p.k + parts - 1) / parts
	stripes := (p.m + highest - 1) / highest
	low, higher := p.m/stripes, p.m%stripes
	var bias *float32
	if p.bias != nil {
		bias = &p.bias[0]
	}
	for l := 0; l < p.k; l += limit {
		depth, flags, ahead := min(limit, p.k-l), p.flags(), next
		if l > 0 {
			flags |= flagAdd
		}
		if l+depth < p.k {
			flags &^= flagBias | flagReLU
			ahead = p.b[(l+depth)*width:]
		}
		for s, i := 0, 0; s < stripes; s++ {
			rows, fetch := low+boolToInt(s < higher), &p.b[l*width]
			if at := s * depth * width / 2; s < 2 && at < len(ahead) {
				fetch = &ahead[at]
			}
			panelTilesAVX2[rows-lowest](&p.dst[i*p.dstStride], 4*p.dstStride, &p.a[i*p.aRow+l], 4*p.aRow,
				&p.b[l*width], fetch, depth, p.alpha, bias, flags)
			i += rows
		}
	}
}

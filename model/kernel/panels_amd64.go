package kernel

// panelTile is a kernel that multiplies a few rows of a by one panel, over k steps. For every two
// floats that it reads from b, it prefetches one float from the address in the ahead argument.
// Strides are in bytes, and flags are the same as for the type tile.
type panelTile func(dst *float32, dstStride int, a *float32, aRow int, b, ahead *float32, k int,
	alpha float32, bias *float32, flags int)

// panelAVX2 splits the product into parts along k, as product.tiled does, and gives bit-identical
// results. The first stripe (group of rows) would have to load each part of the panel from main
// memory, while later stripes find it in the cache. To hide that latency, the first two stripes
// each prefetch half of the next part.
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

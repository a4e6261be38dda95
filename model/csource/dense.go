package csource

import "slices"

// dense emits a dense layer. It omits the weights of inputs that are always zero.
func (p *program) dense(l layer) vector {
	x, w, positions := l.in[0], l.tensors[0], l.outputs/l.Units
	if positions > 1 {
		x.zero = nil
	}
	used := make([]byte, l.channels(0))
	for i := range used {
		if !x.isZero(i) {
			used[i] = 1
		}
	}
	y, inputs, bias := p.vector(l.outputs), p.bytes(packBits(used)), p.floats(l.tensors[1].Floats)
	if w.Weights == nil {
		kept := selectIndices(w.Floats, func(at int) bool { return !x.isZero(at / l.Units) })
		p.forEachPosition(positions, y, x, func(y, x vector) {
			p.emit("$dense(%s, %d, %s, %d, %s, %s, %s);", y.name, y.len, x.name, x.len, inputs,
				p.floats(kept), bias)
		})
		return y
	}
	weights, mask := p.sparse(selectIndices(w.Weights,
		func(at int) bool { return !x.isZero(at % len(used)) }))
	p.stack += len(used)
	rounded := y.name + "_rounded"
	p.emit("int8_t %s[%d];", rounded, len(used))
	p.forEachPosition(positions, y, x, func(y, x vector) {
		p.emit("$dense_int8(%s, %d, %s, %d, %s, %s, %s, %s, %s, %s);",
			y.name, y.len, x.name, x.len, inputs, rounded, weights, mask, p.floats(w.Scales), bias)
	})
	return y
}

// selectIndices returns the values at the indices for which wanted returns true.
func selectIndices[T any](values []T, wanted func(at int) bool) (kept []T) {
	for at, v := range values {
		if wanted(at) {
			kept = append(kept, v)
		}
	}
	return kept
}

// sparse emits the non-zero weights and a bit mask of their positions, if that is smaller than the
// full array. Otherwise it emits all weights and returns a null pointer as the mask.
func (p *program) sparse(all []int8) (weights, mask string) {
	bits := packBits(all)
	others := slices.DeleteFunc(slices.Clone(all), func(w int8) bool { return w == 0 })
	if len(others)+len(bits) >= len(all) {
		return p.int8s(all), "0"
	}
	return p.int8s(others), p.bytes(bits)
}

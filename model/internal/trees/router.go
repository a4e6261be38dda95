package trees

import "choir.example/internal/kernel"

// router holds the splits of one tree level, in the form that kernel.Descend needs.
type router struct{ level []kernel.Branch }

// load decodes the splits of one tree level.
func (r *router) load(m *paramView, codes []float32) {
	r.level = resize(r.level, len(codes))
	for place, code := range codes {
		s, b := m.decode(code), &r.level[place]
		b.Input = s.input
		b.MaxBin = m.Inputs[s.input].Bins
		for w := range b.MaxBin/64 + 1 {
			b.Right[w] = 0
			if s.threshold > 0 {
				b.Right[w] = ^uint64(0) << max(s.threshold+1-64*w, 0)
			}
		}
		if s.missingRight {
			b.Right[0] |= 1
		}
		for k, v := range s.set {
			bits, w, at := uint64(wordAt(v)), k*wordBits/64, k*wordBits%64
			b.Right[w] |= bits << at
			b.Right[w+1] |= bits >> (64 - at)
		}
	}
}

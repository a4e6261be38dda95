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
			b.Right[w] = s.rightBins(64 * w)
		}
	}
}

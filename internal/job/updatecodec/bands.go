package updatecodec

import (
	"choir.example/fedavg"
	"choir.example/model"
)

// bandsPerLogit is the resolution of evaluation scores in a round with coarse histograms, where
// adjacent bins are merged into bands. Probabilities within one band differ by less than 1.6
// percentage points.
const bandsPerLogit = 16

// bandEdges groups the bins of an evaluation histogram into bands. It returns the first bin of each
// band, followed by the end of the last band. The j-th bin from the middle starts at the logit j /
// (half - j), so bins near the middle are finer than necessary and are merged. The outer bins,
// which matter for rare labels, stay separate.
func bandEdges() (edges []int) {
	const half = model.Bins / 2
	band := func(j int) int { return bandsPerLogit * j / (half - j) }
	for edge := range model.Bins + 1 {
		j := max(edge-half, half-edge)
		if j == 0 || j == half || band(j) != band(j-1) {
			edges = append(edges, edge)
		}
	}
	return edges
}

// banded returns the field for a histogram of evaluation i whose bins are merged into bands for
// transmission (see bandEdges). When decoded, each band's total is assigned to its middle bin.
func banded(i int, of func(*model.Evaluation) []int64) field {
	edges := bandEdges()
	return field{name: "evaluation", length: len(edges) - 1, bounds: constantBounds(0,
		fedavg.MaxExamples),
		read: func(u *updatePass, offset int, dst []int64) {
			clear(dst)
			bins := of(&u.Evaluations[i])
			for k := 0; k < len(dst) && len(bins) > 0; k++ {
				for _, n := range bins[edges[offset+k]:edges[offset+k+1]] {
					dst[k] += n
				}
			}
		},
		write: func(s *fedavg.Sum, offset int, src []int64) {
			for k, n := range src {
				of(&s.Evaluations[i])[(edges[offset+k]+edges[offset+k+1])/2] = n
			}
		}}
}

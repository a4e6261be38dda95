package updatecodec

import (
	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/model"
)

// bandsPerLogit is the resolution of the histograms of predicted scores in a job that uses coarse
// histograms. Such a job merges adjacent bins into wider ones, called bands, to make masked
// evaluations smaller. Probabilities within one band differ by less than 1.6 percentage points.
const bandsPerLogit = 16

// bandEdges merges the bins of a histogram of predicted scores into wider bins, called bands. It
// returns the index of the first bin of each band, followed by the end of the last band.
//
// With n bins, the j-th bin from the middle starts at the logit j / (n/2 - j). Bins near the middle
// are therefore narrower than necessary, and are merged. The outer bins matter for rare labels, and
// stay separate.
func bandEdges() (edges []int) {
	const half = eval.Bins / 2
	band := func(j int) int { return bandsPerLogit * j / (half - j) }
	for edge := range eval.Bins + 1 {
		j := max(edge-half, half-edge)
		if j == 0 || j == half || band(j) != band(j-1) {
			edges = append(edges, edge)
		}
	}
	return edges
}

// banded returns the section of a masked update that holds one score histogram of evaluation i. To
// save space, adjacent bins are merged before they are sent (see bandEdges). When the sum is
// decoded, each merged count is assigned to the middle one of its original bins.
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

package updatecodec

import (
	"choir.example/fedavg"
	"choir.example/model"
)

// bandsPerLogit is how finely a round with coarse histograms tells scores apart. Within so narrow a
// band probabilities differ by less than 1.6 points.
const bandsPerLogit = 16

// bandEdges returns the first bin of each band of an evaluation's histogram, and then its end. The
// j-th bin from the middle begins at the logit j / (half - j). So bins are needlessly fine in the
// middle. Those of rare labels, far out, stay apart.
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

// banded is a histogram of evaluation i that travels in bands. A band's sum goes to its middle bin.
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

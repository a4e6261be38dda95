package rounds

import (
	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/state"
)

// roundUnderflow measures how much of a training round's summed update was lost to quantisation. It
// returns the fraction of coordinates that became zero, in parts per million. The leader commits it
// as CloseRound.erased_ppm.
//
// The result is 0 unless the job quantises by rounding to the nearest integer, because only that
// method loses small changes. Stochastic rounding preserves them on average. Unweighted sums, such
// as tree histograms, are not rounded at all.
func roundUnderflow(p *ParsedJob, r *state.Round, sum *fedavg.Sum) uint32 {
	tally := family.Of(p.Network.Family()).Tally(family.RoundInRun(r.Number, p.Began), p.Recount)
	if p.Stochastic || p.Adaptive || tally != nil {
		return 0
	}
	return underflowPPM(sum)
}

// underflowPPM checks whether the quantisation grid is too coarse for a sum of updates. If it is,
// underflowPPM returns the fraction of the sum's coordinates that are zero, in parts per million.
// Otherwise it returns 0. It reads only the sum, so it also works with secure aggregation.
//
// The grid is too coarse if most coordinates are zero and at least a quarter of the others are
// tiny. A coordinate is tiny if its magnitude, divided by the nodes' average weight, is at most two
// grid steps. Zeros alone would prove nothing, because most rows of an embedding table are never
// updated.
func underflowPPM(sum *fedavg.Sum) uint32 {
	if len(sum.Vectors) == 0 || sum.Count == 0 {
		return 0
	}
	delta, faint := sum.Vectors[0], 2*sum.Weight/sum.Count
	var zeros, small int64
	for _, v := range delta {
		if v == 0 {
			zeros++
		} else if -faint <= v && v <= faint {
			small++
		}
	}
	all := int64(len(delta))
	if 2*zeros <= all || 4*small < all-zeros {
		return 0
	}
	return uint32(zeros * 1e6 / all)
}

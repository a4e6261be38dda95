package rounds

import (
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/family"
	"choir.example/internal/protocol"
)

// roundUnderflow returns CloseRound.erased_ppm of a training round. Only rounding to the nearest
// integer erases: stochastic rounding keeps small changes on average, and tallies are not rounded.
func roundUnderflow(p *ParsedJob, r *state.Round, sum *fedavg.Sum) uint32 {
	tally := family.Of(p.Network.Family()).Tally(family.RoundInRun(r.Number, p.Began), p.Recount)
	if !protocol.UpdateCodec.In(r.Protocol) || p.Stochastic || p.Adaptive || tally != nil {
		return 0
	}
	return underflowPPM(sum)
}

// underflowPPM returns the share of a sum's coordinates that are zero, if the grid is to blame,
// and otherwise 0. It reads only the sum, so it works under masks and with older nodes.
//
// Zeros alone prove nothing: nobody touches most rows of an embedding. But on a grid that is fine
// enough, the other coordinates are many steps large. The grid is to blame if most coordinates are
// zero, and a quarter of the others are at most two steps of one average node.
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

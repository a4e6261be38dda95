package masking

import (
	"fmt"
	"math"

	"choir.example/internal/job/updatecodec"
	"choir.example/internal/job/weight"
)

// share returns the largest fraction of the group's sum that could come from this node. It also
// returns an error if the fraction exceeds the node owner's limit.
//
// Call it before the node masks its update. Once the update is uploaded, the other members of the
// group can unmask the sum without this node's consent.
func (w *Work) share(j groupState) (float64, error) {
	sum := updatecodec.SumOf(j.node.Group(), j.sharers, w.Weight, w.Task.Job.WeightCap)
	return sum.MaxShare(), checkShare(sum, w.MaxShare)
}

func checkShare(sum weight.Sum, bound float64) error {
	if bound == 0 || sum.MaxShare() <= bound {
		return nil
	}
	hint := fmt.Sprintf("weight_cap: %d", sum.CapFor(bound))
	if sum.CapFor(bound) == 0 {
		hint = fmt.Sprintf("hide_among: %.0f, and possibly a weight_cap", math.Ceil(1/bound))
	}
	return &Refusal{fmt.Errorf("the node's update could make up %d %% of the sum, but its owner's "+
		"policy has max_share: %v; the job needs %s", weight.Percent(sum.MaxShare()), bound, hint)}
}

// sumInSet describes the weights of the nodes whose evaluations are summed in this node's fixed
// set. The result is used to check that this node does not dominate the sum. It assumes no
// dropouts, because the sum is unmasked only if every member of the set contributes.
func (w *Work) sumInSet(j groupState) weight.Sum {
	g := j.node.Group()
	sum := updatecodec.SumOf(g, j.set, w.Weight, w.Task.Job.WeightCap)
	sum.Honest = j.set.Len() - 1 - max(w.Declared.Masks.Colluders, w.Owner.Colluders)
	return sum
}

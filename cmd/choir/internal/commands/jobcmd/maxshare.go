package jobcmd

import (
	"fmt"

	"choir.example/internal/job/weight"
	choirv1 "choir.example/proto/choir/v1"
)

// maxShareView identifies the node with the largest possible share of a masked sum, over all
// displayed rounds. If one node dominates a sum, secure aggregation hides little about that node.
type maxShareView struct {
	Node  string  `json:"node"`
	Share float64 `json:"share"`
	Round uint64  `json:"round"` // the last round in which the node had this share
	// The `Unknown` flag is true if the node's share of the masked sum cannot be determined. Share
	// is then 1. This happens if the node has at least weight_cap rows and that setting does not
	// limit the sum, as in a sum of evaluations.
	Unknown bool `json:"unknown,omitempty"`
	// Left is true if the node dropped out of the round, so that the sum does not include its
	// update.
	Left bool `json:"left,omitempty"`
}

// newMaxShareView finds the node with the largest share of a masked sum in any of a job's rounds.
// It returns nil if the rounds report no shares.
func newMaxShareView(s *choirv1.JobStatus) (v *maxShareView) {
	for _, r := range s.Rounds {
		for _, g := range r.Masking.GetGroups() {
			share := float64(g.Share.GetPpm()) / 1e6
			if share == 0 || v != nil && share < v.Share {
				continue
			}
			if v == nil || share > v.Share || v.Left || !g.HeaviestLeft {
				v = &maxShareView{Node: g.Share.Node, Share: share, Round: r.Round,
					Unknown: g.Share.Ppm == weight.UnknownPPM, Left: g.HeaviestLeft}
			}
		}
	}
	return v
}

func (v *maxShareView) text() []string {
	if v == nil {
		return nil
	}
	const uncapped = "weight_cap alone does not limit a node's share of summed evaluations, " +
		"statistics, counts and tree histograms; the node must also set policy.max_share"
	percent := weight.Percent(v.Share)
	switch {
	case v.Unknown:
		return []string{fmt.Sprintf("%s has at least weight_cap rows, so its share of the masked sum "+
			"in round %d is unknown; raise weight_cap to see the share, or set policy.max_share on the "+
			"node to limit it",
			v.Node, v.Round), uncapped}
	case v.Share <= weight.DominantShare:
		return []string{fmt.Sprintf("a node contributes at most %d %% of a masked sum, provided that "+
			"its row count does not exceed weight_cap", percent), uncapped}
	case v.Left:
		return []string{fmt.Sprintf("%s left round %d, in which it could have contributed %d %% of a "+
			"masked sum. This share may exceed the node's policy.max_share; if so, run choir node status "+
			"on that node to see a suitable weight_cap", v.Node, v.Round, percent), uncapped}
	}
	return []string{fmt.Sprintf("%s can contribute %d %% of a masked sum in round %d, so secure "+
		"aggregation hides little of its contribution; set weight_cap close to the other nodes' row "+
		"counts, and set policy.max_share on %[1]s",
		v.Node, percent, v.Round), uncapped}
}

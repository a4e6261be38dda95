package jobcmd

import (
	"fmt"

	"choir.example/internal/job/weight"
	choirv1 "choir.example/proto/choir/v1"
)

// maxShareView is the largest part of a masked sum that one node can be, in the rounds that are
// shown.
type maxShareView struct {
	Node  string  `json:"node"`
	Share float64 `json:"share"`
	Round uint64  `json:"round"` // the last with that share
	// the node's rows reach weight_cap, which did not limit that sum; Share is then 1
	Unknown bool `json:"unknown,omitempty"`
	Left    bool `json:"left,omitempty"` // the node left that round, and is not in its sum
}

// newMaxShareView returns nil if no round has groups with shares.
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
	const uncapped = "weight_cap limits evaluations, statistics, counts and trees only on nodes " +
		"with policy.max_share"
	percent := weight.Percent(v.Share)
	switch {
	case v.Unknown:
		return []string{fmt.Sprintf("%s reaches weight_cap, so its share of the masked sum of round %d "+
			"is unknown; raise the cap to see it, or bound it on the node", v.Node, v.Round), uncapped}
	case v.Share <= weight.DominantShare:
		return []string{fmt.Sprintf("a node with at most weight_cap rows can be at most %d %% of a "+
			"masked sum", percent), uncapped}
	case v.Left:
		return []string{fmt.Sprintf("%s left round %d, where it could have been %d %% of a masked sum; "+
			"if its policy.max_share is the cause, choir node status there names a weight_cap that "+
			"lets it take part", v.Node, v.Round, percent), uncapped}
	}
	return []string{fmt.Sprintf("%s can be %d %% of a masked sum of round %d, so masks hide little "+
		"of it; set weight_cap near the number of rows of its peers, and policy.max_share on %[1]s",
		v.Node, percent, v.Round), uncapped}
}

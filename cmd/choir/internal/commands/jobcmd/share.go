package jobcmd

import (
	"fmt"

	"choir.example/internal/job/weight"
	choirv1 "choir.example/proto/choir/v1"
)

// shareView is the largest part of a masked sum that one node can be, in the rounds that are shown.
type shareView struct {
	Node  string  `json:"node"`
	Share float64 `json:"share"`
	Round uint64  `json:"round"` // the last with that share
}

// newShareView returns nil if no round has groups with shares.
func newShareView(s *choirv1.JobStatus) (v *shareView) {
	for _, r := range s.Rounds {
		for _, g := range r.Masking.GetGroups() {
			share := float64(g.Share.GetPpm()) / 1e6
			if share > 0 && (v == nil || share >= v.Share) {
				v = &shareView{g.Share.Node, share, r.Round}
			}
		}
	}
	return v
}

func (v *shareView) text() []string {
	if v == nil {
		return nil
	}
	percent := weight.Percent(v.Share)
	if v.Share <= weight.Dominant {
		return []string{fmt.Sprintf("a node can be at most %d %% of a masked sum", percent)}
	}
	return []string{fmt.Sprintf("%s can be %d %% of the masked sum of round %d, so masks hide little "+
		"of it; set weight_cap near the number of rows of its peers", v.Node, percent, v.Round)}
}

package coordinator

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Three nodes of a fixed set of four move to new machines. Subtracting the sum of their successors
// from a sum of the original set would reveal the fourth node's histograms.
func TestGuardMovedNodesWaitForARegrouping(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 7, func(t *testing.T, f *maskedFleet) {
		old, moved := f.nodes[:3], f.nodes[4:]
		f.nodes = f.nodes[:4]
		for _, n := range old {
			n.before = func(s *maskedSession, _ choirv1.Step, _ []byte) error {
				if s.task.Key.Round > 0 {
					return errSilent
				}
				return nil
			}
		}
		f.begin(maskedJob(t, 1, model.Architecture{Name: "trees", Depth: 1}))
		f.until("the statistics", func(j *state.Job) bool { return j.Closed(0) != nil })
		for i, n := range moved {
			r := &audit.Succeeded{
				Succession: audit.Succession{Node: n.name, From: old[i].name, Basis: audit.BasisUnspent}}
			service := successionsService{Coordinator: f.member(f.leader()).Coordinator}
			if err := service.commitSuccession(t.Context(), r, nil); err != nil {
				t.Fatal(err)
			}
			f.all.Go(func() { n.live(f.end) })
		}
		time.Sleep(5 * time.Minute)
		if j := f.member(f.leader()).replica.State().Jobs["job"]; len(j.Fixed) != 1 || j.Trained > 0 {
			t.Fatalf("%d rounds, with the sets %v", j.Trained, j.Fixed)
		}
		says(t, strings.Join(f.jobStatus("job").Notes, " "), "no fixed set contains n04, n05, n06")
	})
}

func TestStatusNamesNodesThatWithholdEvaluations(t *testing.T) {
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		for _, n := range f.nodes {
			n.withholds = true
		}
		f.begin(maskedJob(t, 1, logistic))
		f.finished()
		says(t, strings.Join(f.jobStatus("job").Notes, " "), "n00, n01, n02 declined to send one")
	})
}

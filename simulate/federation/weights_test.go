package federation

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/readers"
	"choir.example/internal/job/weight"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// withRows gives the far node n training rows, and a tenth as many validation rows.
func withRows(n int) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		cfg.Parts[0].Train = noisyRows(s.rng, n, false)
		cfg.Parts[0].Validation = noisyRows(s.rng, n/10, false)
	}
}

func asTrees(a *fedavg.Settings, _ *choirv1.JobSpec) {
	a.Architecture = model.Architecture{Name: "trees", Depth: 2}
}

// A node with 513 rows loses 13, which crosses a rounding boundary for its weight, and then
// restarts. Neither the audit log nor its reason for declining a job for too few rows may reveal
// the change.
func TestMaskedWeightsHideACustomer(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		var file bytes.Buffer
		s.must(readers.WriteCSV(&file, s.cfg.Schema, noisyRows(s.rng, 13, false)))
		customer, err := s.Node(far).Store().Import(s.t.Context(), &file, node.Source{Part: store.Train})
		s.must(err)
		s.submitMasked("before", 1, nil)
		s.finishIn("before", "3/3 t3")
		_, err = s.Node(far).Store().Delete(customer.Import.ID)
		s.must(err)
		s.restart(far, false, 0)
		s.submitMasked("after", 1, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.Publish = "" })
		rounds := len(s.finishIn("after", "3/3 t3").Rounds)

		var weights []int64
		for _, r := range s.records() {
			if batch, ok := r.(*audit.BatchAccepted); ok {
				for _, a := range batch.Accepted {
					if a.Node == far {
						weights = append(weights, a.Weight)
					}
				}
			}
		}
		if got := fmt.Sprint(weights); rounds != 3 || got != "[640 640 640 640 640]" {
			s.t.Errorf("the log has the weights %s after %d rounds", got, rounds)
		}

		s.submitMasked("least", 1, func(_ *fedavg.Settings, spec *choirv1.JobSpec) {
			spec.MinimumExamples = 513
		})
		s.until("the small nodes decline", 2*time.Minute, func() bool {
			return len(s.job("least").LeftOut) >= 2
		})
		if declined := fmt.Sprint(s.status(far).Declined); strings.Contains(declined, "at least 513") {
			s.t.Errorf("it declined %s", declined)
		}
	}, withRows(500))
}

// A shop with 500 rows is grouped with two shops of 20 rows. The rounded weights are 512 and 32,
// and one small shop may collude, so the large shop's share is 512/544 = 94.1%. A weight cap of 48
// reduces the share to 48/80.
func TestOwnerBoundsAHeavyNodesShare(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		wantShare := func(job string, want float64) {
			rounds := s.finishIn(job, "3/3 t3").Rounds
			sent := s.status(far).Sent
			own, shown := sent[len(sent)-1].Share, rounds[len(rounds)-1].Masking.Groups[0].Share
			if own != want || shown.GetNode() != far || shown.Ppm-uint32(want*1e6) > 1 {
				s.t.Errorf("job %s: the node shows %v and coordinators %v, want %v", job, own, shown, want)
			}
		}
		s.submitMasked("open", 2, nil)
		wantShare("open", 512./544)

		s.submitMasked("uncapped", 1, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			asTrees(a, spec)
			spec.WeightCap = 48
		})
		share := s.finishIn("uncapped", "3/3 t3").Rounds[1].Masking.Groups[0].Share
		if share.GetNode() != far || share.Ppm != weight.UnknownPPM {
			s.t.Errorf("the cap does not limit trees, and coordinators show %v", share)
		}

		s.nodes[far].config.Policy.MaxShare = .6
		s.restart(far, false, 0)
		sent := len(s.status(far).Sent)
		// the job inherits the earlier jobs' fixed set, so it waits for the node
		s.submitMasked("heavy", 1, nil)
		time.Sleep(time.Minute)
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "heavy", Action: "stop"})
		s.must(err)
		job := s.ended("heavy", "stopped")
		if !strings.Contains(job.String(), "the job needs weight_cap: 48") ||
			len(s.status(far).Sent) != sent {
			s.t.Errorf("the node sent %v in %v", s.status(far).Sent[sent:], job)
		}

		for name, change := range map[string]func(*fedavg.Settings, *choirv1.JobSpec){
			"network": func(*fedavg.Settings, *choirv1.JobSpec) {}, "trees": asTrees} {
			s.submitMasked(name, 2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
				change(a, spec)
				spec.WeightCap = 48
			})
			wantShare(name, .6)
			if got := s.job(name).Rounds[1].Evaluation.GetExamples(); got != 20+20+50*48/500 {
				s.t.Errorf("job %s evaluates %d rows", name, got)
			}
		}
	}, withRows(500))
}

// In a group of nine, the shop with 100 rows is hidden among four other shops, but in its fixed set
// it is hidden by only one.
func TestSharesCoverSets(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 9, func(s *shops) {
		s.submitMasked("job", 1, nil)
		share := s.ended("job", "finished").Rounds[1].Masking.Groups[0].Share
		if share.GetNode() != far || share.Ppm != 777778 { // 112 / (112 + 32)
			s.t.Errorf("coordinators show %v", share)
		}
	}, withRows(100))
}

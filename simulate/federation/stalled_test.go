package federation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// writePeers replaces a peers file. A running node reads it again for each attempt.
func (s *shops) writePeers(file string, names ...string) {
	lines := strings.Repeat("0", 64) + " a peer before it moved\n"
	for _, name := range names {
		lines += s.status(name).Fingerprint + "\n"
	}
	s.must(os.WriteFile(file, []byte(lines), 0o600))
}

func TestStatusNamesAStalePin(t *testing.T) {
	tier.Costly.Require(t)
	for name, family := range map[string]func(*job.Description){
		"network": func(*job.Description) {}, "trees": withTrees,
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				owner, file := NodeName(2), filepath.Join(s.t.TempDir(), "peers")
				s.writePeers(file, s.Nodes()...)
				s.nodes[owner].config.Policy.Peers = file
				s.restart(owner, false, 0)
				s.send(&choirv1.SubmitJobRequest{
					Spec: s.recurring(s.cfg.Schema, withMasks, family, withParties(4))})
				s.rests()
				s.writePeers(file, NodeName(0))
				time.Sleep(10 * time.Minute)
				s.wantAlert(overview.Stalled, "cannot complete round", "correct their peers files",
					"the peers file of "+owner+" does not list "+NodeName(1))
				s.writePeers(file, s.Nodes()...)
				s.rests()
				s.wantAlert(overview.Stalled)
				s.stopJob()
			})
		})
	}
}

func TestAnUnevaluatedFirstRunStartsOver(t *testing.T) {
	tier.Costly.Require(t)
	for name, family := range map[string]func(*job.Description){
		"network": func(*job.Description) {}, "trees": withTrees,
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withMasks, family,
					withParties(3), func(d *job.Description) { d.Every = 24 * time.Hour })})
				time.Sleep(5 * time.Minute)
				s.wantAlert(overview.Stalled, "fewer nodes have validation", "choir node status")
				if j := s.job("job"); statisticsRounds(j) != 3 { // after 0, 1 and 3 minutes
					s.t.Fatal(describe(j))
				}
				s.importVisits(far)
				j := s.rests()
				if j.Release == 0 || time.Until(time.UnixMilli(j.NextRunMs)) < 23*time.Hour {
					s.t.Fatal(describe(j))
				}
				s.wantAlert(overview.Stalled)
				for _, r := range s.records() {
					if p, ok := r.(*audit.RunPlanned); ok && (!p.FromScratch || p.Start != [32]byte{}) {
						s.t.Errorf("a run continued from an unevaluated model: %+v", p)
					}
				}
			}, func(_ *shops, cfg *FederationConfig) { cfg.Parts[0].Validation = nil })
		})
	}
}

package federation

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// fault makes the far node flip a bit in its masked data, from round 1 until the node is repaired.
type fault struct {
	once     bool // if true, only the first update is corrupted
	on       atomic.Bool
	repaired atomic.Bool
	probes   atomic.Int64 // number of probes sent by all nodes
}

func (f *fault) install(s *shops, cfg *FederationConfig) {
	s.onStep(func(m moment) {
		if m.node == far && m.round == 1 && m.step == "keys" {
			f.on.Store(true)
		}
		if m.step == "probe" {
			f.probes.Add(1)
		}
	})
	cfg.tuneNode = func(config *node.Config, deps *node.Deps) {
		s.tune(config, deps)
		if config.Name != far {
			return
		}
		deps.Observe.Masked = func(masked []byte) {
			if f.on.Load() && !f.repaired.Load() {
				masked[updateEnd(masked)-8] ^= 1
				f.repaired.Store(f.once)
			}
		}
	}
}

// updateEnd returns where the first masked input of a payload ends. An evaluation may follow it.
func updateEnd(payload []byte) int {
	lastInput := func(b []byte) int {
		for i := range b {
			if _, err := secagg.DecodeSum(b[i:]); err == nil {
				return i
			}
		}
		return 0
	}
	if second := lastInput(payload); lastInput(payload[:second]) > 0 {
		return second
	}
	return len(payload)
}

// wantIncidents compares the incidents in the verified audit log with want.
func (s *shops) wantIncidents(want ...string) {
	s.t.Helper()
	var got []string
	for _, r := range s.records() {
		if i, ok := r.(*audit.Incident); ok {
			got = append(got, fmt.Sprintf("%d %s %s", i.Round, i.Node, i.Reason))
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("incidents %q, want %q", got, want)
	}
}

// wantLeftOut checks that a job's status lists only the far node as excluded, with a reason that
// contains words.
func (s *shops) wantLeftOut(job *choirv1.JobStatus, words string) {
	s.t.Helper()
	if l := job.LeftOut; len(l) != 1 || l[0].Node != far || !strings.Contains(l[0].Reason, words) {
		s.t.Errorf("left out: %v; want %q", l, words)
	}
}

// The broken node costs one round. Once the node is repaired and the job is continued, its updates
// count again.
func TestWrongMaskerIsNamedAndLeftOut(t *testing.T) {
	tier.Long.Require(t)
	var f fault
	withShops(t, 1, 1, 4, func(s *shops) {
		s.submitMasked("job", 2, nil)
		job := s.ended("job", "finished")
		if r := job.Rounds; len(r) != 3 || groupsOf(r[2]) != "3/3 t3" || r[1].Refused != 1 ||
			!strings.Contains(r[1].Reason, "incorrect masks from "+far) || f.probes.Load() != 4 {
			s.t.Fatalf("%d probes:\n%s", f.probes.Load(), describe(job))
		}
		s.wantLeftOut(job, "incorrect masks")
		if sent := fmt.Sprint(s.status(far).Sent); !strings.Contains(sent, "computes incorrect masks") {
			s.t.Errorf("its owner is told: %s", sent)
		}
		f.repaired.Store(true)
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "job", Action: state.ActionContinue, Rounds: 1})
		s.must(err)
		if job = s.ended("job", "finished"); groupsOf(job.Rounds[3]) != "4/4 t3" || job.LeftOut != nil {
			s.t.Errorf("after the repair, left out %v:\n%s", job.LeftOut, describe(job))
		}
		s.wantIncidents("1 group 1 group-sum", "1 "+far+" wrong-masks")
	}, f.install)
}

// No node is blamed for a transient fault, and neither is a node that goes offline or restarts
// before its probe. Other coordinators relay the probes.
func TestRightProbesNameNobody(t *testing.T) {
	tier.Long.Require(t)
	f := fault{once: true}
	withShops(t, 1, 3, 5, func(s *shops) {
		restarted := s.stopAt(moment{NodeName(1), "job", 1, "probe"}, false)
		s.stopAt(moment{NodeName(2), "job", 1, "probe"}, true)
		s.submitMasked("job", 2, nil)
		<-restarted
		s.restart(NodeName(1), false, 0)
		job := s.ended("job", "finished")
		if groupsOf(job.Rounds[2]) != "4/4 t3" || job.LeftOut != nil || f.probes.Load() < 5 {
			s.t.Errorf("%d probes, left out %v:\n%s", f.probes.Load(), job.LeftOut, describe(job))
		}
		s.wantIncidents("1 group 1 group-sum")
	}, f.install)
}

// A fixed group cannot continue without its broken member, but the other group continues.
func TestWrongMaskerInAFixedGroup(t *testing.T) {
	tier.Long.Require(t)
	var f fault
	withShops(t, 1, 1, 6, func(s *shops) {
		s.pin(s.Nodes()[:3]...)
		s.pin(s.Nodes()[3:]...)
		s.submitMasked("job", 2, func(a *fedavg.Settings, spec *choirv1.JobSpec) {
			a.Architecture = model.Architecture{Name: "trees", Depth: 1}
		})
		job := s.ended("job", "finished")
		if last := job.Rounds[len(job.Rounds)-1]; last.Invited != 3 || groupsOf(last) != "3/3 t3" {
			s.t.Errorf("want the whole group alone:\n%s", describe(job))
		}
		s.wantLeftOut(job, "The node's fixed set is waiting for it")
	}, f.install)
}

//go:build linux

package live_test

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

// A coordinator trains with a native node, a 64-bit ARM node and a 32-bit ARM node. The ARM nodes
// run under qemu. Every node counts in every round, all nodes make the same predictions, and the
// log verifies.
func TestMixedProcessors(t *testing.T) {
	tier.Processors.Require(t)
	t.Parallel()
	s := newSite(t)
	s.bootstrap()
	s.enrolEmulated("n2", tier.Input(t, "ARM64"), "qemu-aarch64", "-cpu", "cortex-a53",
		"-E", "CHOIR_KERNEL=neon")
	s.enrolEmulated("n3", tier.Input(t, "ARM"), "qemu-arm", "-cpu", "cortex-a7")
	s.enrol("n1")
	for i, n := range []string{"n1", "n2", "n3"} {
		s.ready(n)
		s.generate(n, i+1, 300)
	}
	// Masked updates are rotated if they have at least 4,096 parameters.
	const common = "schema: shop.yaml\nrounds: 3\nminimum_cohort: 3\nduration: 300s\n" +
		"architecture: {name: mlp, hidden: [96, 64]}\nlocal: {epochs: 1}\n" +
		"student_rows: 200\nstudent_epochs: 1\n"
	const adaptive = "compression: {codec: adaptive}\n"
	for _, j := range [][2]string{
		{"plain", "compression: {codec: none}\n"}, {"adaptive", adaptive},
		{"masked", adaptive + "privacy: {updates: masked}\n"},
	} {
		s.submitText(j[0], common+j[1])
		s.ended(j[0], 5*time.Minute)
		s.answerAlike(j[0])
	}
	s.exact("masked")
	s.allCounted("adaptive", "masked")
	for _, n := range s.nodes() {
		s.sentRotated(n, "masked")
		if log := s.procs[n].log.String(); strings.Contains(log, "cannot use model diffs") {
			t.Errorf("%s computes another shadow than the coordinator", n)
		}
	}
}

// enrolEmulated starts a new node under an emulator. It does not wait until the node is ready.
func (s *site) enrolEmulated(name, binary string, emulator ...string) {
	s.t.Helper()
	binary, err := filepath.Abs(binary)
	if err != nil {
		s.t.Fatal(err)
	}
	s.choir("token", "create", "--out", name+".token")
	s.with(emulator[0], name, append(emulator[1:], binary, "node", "--join-file", name+".token",
		"--config", name+".yaml")...)
}

// answerAlike checks that all nodes serve a model's first release and make the same predictions
// with it.
func (s *site) answerAlike(model string) {
	s.t.Helper()
	var answers []float64
	for _, n := range s.nodes() {
		eventually(s.t, tier.Timeout, n+" answers with "+model, func() error {
			out, errs, code := s.try(append([]string{"predict", model, "--config", n + ".yaml", "-o",
				"json"}, mixedSession...)...)
			if code != 0 {
				return errors.New(errs)
			}
			got := decode[struct {
				Version string `json:"model_version"`
				Outputs []struct{ Data []float64 }
			}](s.t, out)
			if got.Version != "1" {
				return fmt.Errorf("it answers from release %s", got.Version)
			}
			answers = append(answers, got.Outputs[0].Data[0])
			return nil
		})
	}
	s.t.Logf("%s: %v", model, answers)
	for _, a := range answers {
		if !(a > 0 && a < 1 && math.Abs(a-answers[0]) < 1e-6) {
			s.t.Errorf("with %s the nodes predict %v", model, answers)
		}
	}
}

// allCounted checks in the exported log that every attempt closed with all three nodes, and that
// the named jobs had a shadow.
func (s *site) allCounted(shadowed ...string) {
	s.t.Helper()
	shadows := map[string]bool{}
	for _, r := range records(s.t, s.path("run.bundle")) {
		switch r := r.(type) {
		case *audit.RoundClosed:
			shadows[r.Job] = shadows[r.Job] || r.Shadow != [32]byte{}
			if r.Count != 3 {
				s.t.Errorf("round %d of job %s closed with %d of 3 updates", r.Round, r.Job, r.Count)
			}
		case *audit.RoundAbandoned:
			s.t.Errorf("round %d of job %s was abandoned: %s", r.Round, r.Job, r.Reason)
		}
	}
	for _, job := range shadowed {
		if !shadows[job] {
			s.t.Errorf("job %s had no shadow", job)
		}
	}
}

// sentRotated checks that a node's second update was rotated. That update uses 9 bits per
// parameter, whereas the first, which is exact, uses at least 23.
func (s *site) sentRotated(node, job string) {
	s.t.Helper()
	bytes := map[uint64]int{}
	for _, u := range s.sent(node) {
		if u.Job == job {
			bytes[u.Round] = max(bytes[u.Round], u.Bytes)
		}
	}
	s.t.Logf("%s sent, by round: %v", node, bytes)
	if bytes[2] == 0 || bytes[2] > bytes[1]/2 {
		s.t.Errorf("%s sent no rotated update in round 2", node)
	}
}

package federation

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// submitMasked submits a masked job that makes no release. change may be nil.
func (s *shops) submitMasked(
	name string, rounds uint64, change func(*fedavg.Settings, *choirv1.JobSpec),
) {
	s.t.Helper()
	s.submit(name, 0, func(spec *choirv1.JobSpec) {
		settings := &fedavg.Settings{Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}}}
		spec.Protocol, spec.MinimumCohort, spec.Rounds = protocol.V3, 3, rounds
		noRelease(spec)
		if change != nil {
			change(settings, spec)
		}
		var err error
		settings.Privacy.Updates = mechanism.Masked
		settings.Privacy, err = protect.Plan(settings.Privacy, int(rounds))
		s.must(err)
		spec.Algorithm, err = jobspec.Encode(settings)
		s.must(err)
		spec.Protocol = max(spec.Protocol, jobspec.Needs(settings))
	})
}

// ended waits for a job to end, and checks its final state.
func (s *shops) ended(name, state string) *choirv1.JobStatus {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Minute)
	defer cancel()
	job, err := s.WaitJob(ctx, name, nil)
	if err != nil || job.State != state {
		s.t.Fatalf("job %s is %s, want %s: %s %v\n%s", name, job.GetState(), state, job.GetReason(), err,
			describe(job))
	}
	return job
}

// describe returns one line of text for each attempt of a job.
func describe(job *choirv1.JobStatus) (text string) {
	for _, r := range job.GetRounds() {
		text += fmt.Sprintf("%d.%d %s %q %s\n", r.Round, r.Attempt, r.State, r.Reason, groupsOf(r))
	}
	return text
}

// groupsOf describes a round's groups: survivors/members, and the threshold.
func groupsOf(r *choirv1.RoundStatus) string {
	var all []string
	for _, g := range r.Masking.GetGroups() {
		one := fmt.Sprintf("%d/%d t%d", g.Survivors, g.Members, g.Threshold)
		if !g.Counted {
			one += " lost"
		}
		all = append(all, one)
	}
	return strings.Join(all, ", ")
}

// finishIn waits for a job to finish, and checks that every round closed at its first attempt with
// the given groups.
func (s *shops) finishIn(name, groups string) *choirv1.JobStatus {
	s.t.Helper()
	job := s.ended(name, "finished")
	for _, r := range job.Rounds {
		if r.State != "closed" || groupsOf(r) != groups {
			s.t.Fatalf("job %s, want groups of %s:\n%s", name, groups, describe(job))
		}
	}
	return job
}

// pin makes the named nodes pin each other as their only trusted peers.
func (s *shops) pin(names ...string) {
	var lines string
	for _, name := range names {
		lines += s.status(name).Fingerprint + " " + name + "\n"
	}
	file := filepath.Join(s.t.TempDir(), "peers")
	s.must(os.WriteFile(file, []byte(lines), 0o600))
	for _, name := range names {
		s.nodes[name].config.Policy.Peers = file
		s.restart(name, false, 0)
	}
	time.Sleep(5 * time.Second)
}

// Statistics, training and evaluation are all masked, and the nodes serve the release.
func TestMaskedJob(t *testing.T) {
	withShops(t, 1, 1, 4, func(s *shops) {
		s.submitMasked("job", 2, func(_ *fedavg.Settings, spec *choirv1.JobSpec) { spec.Publish = "" })
		job := s.finishIn("job", "4/4 t3")
		if len(job.Rounds) != 4 || job.Rounds[1].Evaluation.GetExamples() != 80 {
			s.t.Errorf("want 4 rounds that evaluate 80 rows: %v", job)
		}
		s.serves(far, 1, time.Minute)
		s.recountObjects()
	})
}

// recountObjects tampers with the last record of each kind in turn, and checks that the recount
// detects it.
func (s *shops) recountObjects() {
	for want, alter := range map[string]func([]audit.Record){
		"sum differs from": func(all []audit.Record) { last[*audit.RoundClosed](all).Sum[0]++ },
		"weight unit is":   func(all []audit.Record) { last[*audit.GroupsFixed](all).Unit *= 2 },
		"survivors 111,": func(all []audit.Record) {
			last[*audit.GroupsConfirmed](all).Survivors[0] = 7
		},
		"the same 1 group": func(all []audit.Record) { last[*audit.GroupsCounted](all).Groups[0] = 2 },
		"as excluded":      func(all []audit.Record) { last[*audit.GroupsCounted](all).Groups = nil },
		"is missing":       func(all []audit.Record) { last[*audit.SharersFixed](all).Round++ },
		"budget 2 times":   func(all []audit.Record) { all[0] = last[*audit.Charged](all) },
	} {
		records := s.records()
		alter(records)
		if got := s.kept.Recount(records).Problems; len(got) != 1 || !strings.Contains(got[0], want) {
			s.t.Errorf("problems %q, want %q", got, want)
		}
	}
}

func last[R audit.Record](records []audit.Record) (found R) {
	for _, r := range records {
		if one, ok := r.(R); ok {
			found = one
		}
	}
	return found
}

// Jobs of several kinds run concurrently on three nodes, so every job needs every response from
// every node.
func TestMaskedJobsShareThreeNodes(t *testing.T) {
	tier.Long.Require(t)
	private := fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 8, SampleRate: .5, Steps: 1}
	jobs := map[string]func(*fedavg.Settings, *choirv1.JobSpec){
		"chacha20": func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Privacy.Cipher = mechanism.ChaCha20
		},
		"private": func(a *fedavg.Settings, _ *choirv1.JobSpec) { a.Privacy = private },
		"shared-noise": func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Privacy = private
			a.Privacy.Noise = mechanism.SharedNoise
		},
	}
	withShops(t, 1, 1, 3, func(s *shops) {
		var overlapped atomic.Bool
		s.onStep(func(m moment) {
			if status, err := s.Node(m.node).Status(); err == nil && len(status.Masking) > 1 {
				overlapped.Store(true)
			}
		})
		for name, change := range jobs {
			s.submitMasked(name, 2, change)
		}
		for name := range jobs {
			if job := s.finishIn(name, "3/3 t3"); (job.Epsilon > 0) != (name != "chacha20") {
				s.t.Errorf("job %s has spent an epsilon of %v", name, job.Epsilon)
			} else if job.Epsilon > 0 && job.Rounds[2].Masking.Adopted {
				s.t.Errorf("the private job %s has prepared a round ahead", name)
			}
		}
		if !overlapped.Load() {
			s.t.Error("no node was ever in two rounds at once")
		}
	}, enoughForNoise)
}

// enoughForNoise gives the shops enough rows for private jobs. With only 20 rows, the noised count
// may be too small.
func enoughForNoise(s *shops, cfg *FederationConfig) {
	cfg.NoiseSeed = new(uint64)
	for i := range cfg.Parts {
		cfg.Parts[i].Train = noisyRows(s.rng, 200, false)
	}
}

// The counts of a recommender are masked like its gradients.
func TestMaskedRecommender(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.submitMasked("job", 2, func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Architecture = model.Architecture{Name: "next-item"}
			a.Head.Recommend, a.Local.Negatives = model.RecommendBoth, 4
		})
		job := s.finishIn("job", "3/3 t3")
		before, after := job.Rounds[1].Evaluation, job.Rounds[2].Evaluation
		if after.GetExamples() == 0 || after.Correct <= before.GetCorrect() {
			s.t.Errorf("before the counts %v, after them %v", before, after)
		}
	}, withPurchases)
}

// withPurchases gives the shops purchases of twelve items.
func withPurchases(s *shops, cfg *FederationConfig) {
	schema, err := schemas.ParseSchema([]byte(`{"name": "purchases", "unit": "purchase", "label": "item",
		"columns": [
		{"name": "customer", "kind": "id", "hashed": true, "max": 9999, "owner": true, "required": true},
		{"name": "at", "kind": "time", "required": true},
		{"name": "history", "kind": "sequence", "length": 4, "max": 12, "of": "item", "by": "customer"},
		{"name": "item", "kind": "id", "min": 1, "max": 12, "required": true}]}`))
	s.must(err)
	// customer id offset of each file, independent of the import order
	before := map[*schemas.Row]int64{}
	for _, p := range cfg.Parts {
		for _, rows := range [][]schemas.Row{p.Train, p.Validation, p.Held} {
			before[&rows[0]] = 10 * int64(len(before))
		}
	}
	// every customer buys the items in ascending order
	purchases := func(w io.Writer, rows []schemas.Row) error {
		text := "customer,at,item\n"
		for i := range int64(10) {
			c := before[&rows[0]] + i + 1
			for k := range int64(6) {
				text += fmt.Sprintf("c%d,%d,%d\n", c, 100_000+1000*c+k, 1+(c+k)%12)
			}
		}
		_, err := io.WriteString(w, text)
		return err
	}
	cfg.Schema, cfg.WriteCSV = schema, purchases
}

// Nodes that pin their peers count a newcomer as a colluder. They therefore unmask no sum that is
// missing a pinned node, and they decline unmasked jobs.
func TestPinnedFleetWithANewcomer(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.pin(s.Nodes()[:3]...)
		s.submitMasked("all", 1, nil)
		s.finishIn("all", "4/4 t4")

		stopped := s.stopAt(moment{far, "short", 1, "input"}, false)
		s.submitMasked("short", 1, func(_ *fedavg.Settings, spec *choirv1.JobSpec) {
			spec.MaxAttempts = 1
		})
		<-stopped
		s.ended("short", "failed")
		s.restart(far, false, 0)

		s.submit("plain", 4, noRelease)
		s.until("status names the pinned nodes", 2*time.Minute, func() bool {
			named := 0
			for _, n := range s.job("plain").LeftOut {
				named += strings.Count(n.Reason, "updates: masked")
			}
			return named == 3
		})
		for _, sent := range s.status(far).Sent {
			if sent.Job == "plain" {
				s.t.Errorf("a pinned node sent %+v", sent)
			}
		}
	})
}

// Under SCAFFOLD a node keeps new state only if its group was unmasked. A receipt is not enough.
func TestGuardLostGroupDiscardsItsState(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 6, func(s *shops) {
		s.pin(s.Nodes()[:3]...)
		s.pin(s.Nodes()[3:]...)
		state := func(name string) string { // the file is encrypted, so every write changes it
			b, _ := os.ReadFile(filepath.Join(s.cfg.Dir, name, "carry", fmt.Sprintf("%x", "job")))
			return string(b)
		}
		before := map[string]*string{}
		for _, name := range s.Nodes() {
			before[name] = new(string)
		}
		s.onStep(func(m moment) {
			if m.round == 2 && m.step == "keys" {
				*before[m.node] = state(m.node)
			}
		})
		stopped := s.stopAt(moment{far, "job", 2, "confirm"}, true)
		s.submitMasked("job", 2, func(a *fedavg.Settings, _ *choirv1.JobSpec) {
			a.Strategy.Name = "scaffold"
		})
		<-stopped
		job := s.ended("job", "finished")
		if got := groupsOf(job.Rounds[2]); strings.Count(got, "3/3 t3") != 2 ||
			strings.Count(got, "lost") != 1 {
			s.t.Fatalf("want one of two groups lost:\n%s", describe(job))
		}
		s.restart(far, false, 0)
		for i, name := range s.Nodes() {
			s.until(name+" settles its state", 2*time.Minute, func() bool {
				files, _ := os.ReadDir(filepath.Join(s.cfg.Dir, name, "carry"))
				return len(files) == 1
			})
			counted, want := i >= 3, node.OutcomeUncounted
			if counted {
				want = node.OutcomeCounted
			}
			if old := *before[name]; old == "" || (state(name) != old) != counted {
				s.t.Errorf("%s is %s, and its state has changed: %v", name, want, state(name) != old)
			}
			s.until(name+" knows that it is "+want, time.Minute, func() bool {
				return s.outcome(name, 2) == want
			})
		}
	})
}

// outcome returns the outcome that a node's journal records for its update in a round.
func (s *shops) outcome(name string, round uint64) string {
	for _, sent := range s.status(name).Sent {
		if sent.Round == round {
			return sent.Outcome
		}
	}
	return ""
}

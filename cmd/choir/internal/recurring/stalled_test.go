package recurring

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// wantAlerts checks the alerts of choir status. Each expected alert is written as its kind and its
// nodes.
func (s *story) wantAlerts(want ...string) {
	s.t.Helper()
	var got []string
	all := s.concerns()
	for _, c := range all {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Nodes))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("alerts %q, want %q: %v", got, want, all)
	}
}

func (s *story) job() *choirv1.JobStatus {
	job, err := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "j"})
	must(s.t, err)
	return job
}

// settle waits long enough for nodes to connect and for a run to finish.
func settle() { time.Sleep(2 * time.Minute) }

func TestStatusNamesWhatStallsAJob(t *testing.T) {
	tier.Long.Require(t)
	for name, c := range map[string]struct {
		nodes, off int
		keys, text string
		alert      string
	}{
		"too few nodes": {3, 2, "", "cannot start a round", "stalled [shop-1 shop-2]"},
		"too few to evaluate": {5, 3, "", "cannot publish a release",
			"stalled [shop-1 shop-2 shop-3]"},
		"no complete set": {4, 1, "rounds: 24\narchitecture: {name: trees, depth: 2}\n" +
			"privacy: {updates: masked}", "choir job regroup --all", "stalled [shop-1]"},
	} {
		t.Run(name, func(t *testing.T) {
			tell(t, c.nodes, yearSchema("car, van"), c.keys, func(s *story) {
				for _, m := range s.Members[:c.off] {
					s.switchTo(m, true)
				}
				settle()
				s.wantAlerts() // no run is due
				s.pass()
				s.wantAlerts(c.alert)
				s.says(s.choir(seal.RoleOperator, "status"), c.text)
				for _, m := range s.Members {
					s.switchTo(m, false)
				}
				settle()
				s.wantAlerts()
			})
		})
	}
}

// All nodes lack a column that a job update adds. Removing the column again clears the alert.
func TestStatusNamesNodesThatDecline(t *testing.T) {
	tier.Long.Require(t)
	schema := yearSchema("car, van")
	tell(t, 2, schema, "", func(s *story) {
		wider := strings.Replace(schema, "columns:\n",
			"columns:\n  - {name: tip, kind: numeric, min: 0, max: 9, required: true}\n", 1)
		s.update(wider, "24h")
		s.choir(seal.RoleOperator, "job", "continue", "j")
		settle()
		s.wantAlerts("stalled [shop-1 shop-2]")
		s.says(s.choir(seal.RoleOperator, "status"), "tip")
		s.update(schema, "24h")
		settle()
		s.wantAlerts()
	})
}

func (s *story) update(schema, every string) {
	s.choir(seal.RoleOperator, "job", "update", "j", "--narrow",
		writeJob(s.t, schema, linearJob+"student_rows: 1\nstudent_epochs: 1\nevery: "+every))
}

func TestContinueStartsARunAfterAnUpdateOfThePeriod(t *testing.T) {
	tier.Long.Require(t)
	schema := yearSchema("car, van")
	tell(t, 2, schema, "", func(s *story) {
		for _, every := range []time.Duration{48 * time.Hour, 12 * time.Hour, 72 * time.Hour} {
			s.update(schema, every.String())
			before := s.job()
			var status struct {
				Models []struct {
					NextRun time.Time `json:"next_run"`
				}
			}
			must(s.t, json.Unmarshal([]byte(s.choir(seal.RoleOperator, "status", "-o", "json")), &status))
			if before.NextRunMs != before.Update.BeginsMs ||
				strings.Contains(before.Reason, "next run at") ||
				status.Models[0].NextRun.Unix() != before.NextRunMs/1000 {
				s.t.Errorf("every %v: next run at %d, update at %d, status has %v, and the reason is %q",
					every, before.NextRunMs, before.Update.BeginsMs, status.Models, before.Reason)
			}
			for range 2 {
				s.choir(seal.RoleOperator, "job", "continue", "j")
				settle()
				after := s.job()
				rest := time.UnixMilli(after.NextRunMs).Sub(s.Now())
				if after.Round <= before.Round || after.UpdatePending || rest.Round(time.Hour) != every {
					s.t.Fatalf("every %v: round %d after %d, next run in %v: %s", every, after.Round,
						before.Round, rest, after.Reason)
				}
				before = after
			}
		}
	})
}

// No run is announced for a job that is on hold or has too few nodes to evaluate a model.
func TestContinueAnnouncesNoRunThatCannotBegin(t *testing.T) {
	tier.Long.Require(t)
	refuses := func(s *story, why string) {
		s.t.Helper()
		_, err := s.Operator().ControlJob(s.t.Context(),
			&choirv1.ControlJobRequest{Name: "j", Action: "continue"})
		s.says(fmt.Sprint(err), why)
	}
	tell(t, 5, yearSchema("car, van"), "", func(s *story) {
		s.closeShops("shop-1", "shop-2", "shop-3")
		s.pass()
		refuses(s, "it waits for shop-1, shop-2, shop-3")
	})
	tell(t, 2, yearSchema("car, van"), "", func(s *story) {
		_, other := readJob(s.t, yearSchema("car, van"), "model: j\nrounds: 1\narchitecture: {name: mlp}")
		other.Spec.Name, other.Spec.EveryMs, other.Spec.EveryRounds = "other", 0, 0
		_, err := s.Operator().SubmitJob(s.t.Context(), other)
		must(s.t, err)
		settle()
		s.choir(seal.RoleOperator, "model", "release", "j", "--version", "2") // one round is too few
		refuses(s, "has another architecture")
		s.SkipDay()
		settle()
		s.wantAlerts("stalled []")
		s.choir(seal.RoleOperator, "model", "rollback", "j", "--to", "1")
		s.choir(seal.RoleOperator, "job", "continue", "j")
		settle()
		s.wantAlerts()
	})
}

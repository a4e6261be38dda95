package audit

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol/device"
)

func TestAdmissionsFollowTheRulesOfInvitations(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	phone := device.Name(digest(77))
	admitted := func(s *tale) *Admitted { return nth[*Admitted](s, 0) }
	for want, change := range map[string]func(s *tale){
		"":                        func(*tale) {},
		"not in the cohort":       func(s *tale) { s.drop(admitted(s)) },
		"already admitted":        func(s *tale) { s.insertAfter(admitted(s), copyOf(admitted(s))) },
		"revoked or not enrolled": func(s *tale) { s.insertBefore(admitted(s), &NodeRevoked{phone}) },
		"the job's population":    func(s *tale) { admitted(s).Devices = []string{"n"} },
		"does not match":          func(s *tale) { admitted(s).RoundKind = roundTraining },
		"reached its goal":        func(s *tale) { s.add(copyOf(admitted(s))) },
		"not open":                func(s *tale) { admitted(s).Attempt = 2 },
	} {
		s := &tale{slices.Concat(f.story(), []Record{
			&TokenCreated{"phone", device.Role, 1, 0}, &Enrolled{phone, digest(77), "phone"},
			&JobSubmitted{"app", dig(9)},
			&JobTerms{Job: "app", Spec: dig(9), Rounds: 1, MinimumCohort: 1, Privacy: mechanism.None,
				Scope: Scope{Model: "app", Devices: true}},
			&RoundOpened{Job: "app", Attempt: 1, RoundKind: roundStatistics, MinimumCohort: 1, Goal: 1},
			&Admitted{Job: "app", Attempt: 1, RoundKind: roundStatistics, Devices: []string{phone}},
			&BatchAccepted{Job: "app", Attempt: 1, Batch: dig(200), Sum: dig(201), Coordinator: "a",
				Accepted: []Accepted{{Node: phone, Update: dig(202), Weight: 1}}},
		})}
		change(s)
		_, err := replay(encoded(s.records))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; expected %q", err, want)
		}
	}
}

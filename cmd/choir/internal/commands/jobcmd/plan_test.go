package jobcmd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// endedEarly returns the status of a job that was configured for 200 rounds but stopped after round
// 26.
func endedEarly(scope audit.Scope, added uint64) *choirv1.JobStatus {
	return &choirv1.JobStatus{Name: "j", Algorithm: []byte("{}"), LastRound: 26,
		TermRecords: [][]byte{audit.Encode(&audit.JobSubmitted{Job: "j"}),
			audit.Encode(&audit.JobTerms{Job: "j", Rounds: 200, Scope: scope}),
			audit.Encode(&audit.JobControlled{Job: "j", Action: "continue", Rounds: added})}}
}

func TestSettingsHaveTheGivenRounds(t *testing.T) {
	for want, s := range map[uint64]*choirv1.JobStatus{
		200: endedEarly(audit.Scope{}, 0),
		205: endedEarly(audit.Scope{}, 5),
		30:  endedEarly(audit.Scope{Model: "m", EveryMS: 86400e3, EveryRounds: 30}, 5),
		7:   {Algorithm: []byte("{}"), LastRound: 7}, // status from an older coordinator
	} {
		if got := newPlanView(s).Rounds; got != want {
			t.Errorf("%d rounds, want %d", got, want)
		}
	}
}

func TestAWatchHasTheGivenRoundsOrNoSettings(t *testing.T) {
	calls := 0
	terms := termsCache{fetch: func(context.Context) (*choirv1.JobStatus, error) {
		calls++
		if calls == 1 {
			return nil, errors.New("down")
		}
		return endedEarly(audit.Scope{}, uint64(calls-2)), nil
	}}
	for i, c := range []struct{ last, want uint64 }{{26, 0}, {26, 200}, {26, 200}, {27, 201}} {
		s := &choirv1.JobStatus{Name: "j", Algorithm: []byte("{}"), LastRound: c.last}
		terms.addTo(t.Context(), s)
		if p := newPlanView(s); (p == nil) != (c.want == 0) || p != nil && p.Rounds != c.want {
			t.Errorf("status %d has %v, want %d rounds", i, p, c.want)
		}
	}
}

func TestSettingsNameWhatACopyWouldSwitchOn(t *testing.T) {
	const trees = `{"architecture":{"name":"trees"},"compression":{"codec":"adaptive"`
	for algorithm, want := range map[string]string{
		`{}`:                               "compression: {codec: none}",
		trees + `}}`:                       "compression: {codec: adaptive, histograms: exact}",
		trees + `,"histograms":"coarse"}}`: "compression: {codec: adaptive, histograms: coarse}",
	} {
		got := newPlanView(&choirv1.JobStatus{Algorithm: []byte(algorithm)}).String()
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

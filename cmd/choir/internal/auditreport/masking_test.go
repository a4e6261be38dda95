package auditreport

import (
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
)

// maskedRecords returns a log with two groups. The second group fails in round 1, and round 2 is
// void.
func maskedRecords(rounds uint64) []audit.Record {
	records := []audit.Record{&audit.Genesis{Cluster: "shop"},
		&audit.Decision{Action: audit.DecidePolicy, Masks: audit.Masks{HideAmong: 2, Colluders: 1}},
		&audit.Decision{Action: audit.DecidePolicy, Required: true},
		&audit.JobSubmitted{Job: "j"},
		&audit.JobTerms{Job: "j", Privacy: mechanism.None,
			Masks: audit.Masks{HideAmong: 2, Colluders: 1}}}
	terms := audit.GroupTerms{Threshold: 3, HideAmong: 2, Colluders: 1}
	for n := uint64(1); n <= rounds; n++ {
		records = append(records,
			&audit.RoundOpened{Job: "j", Round: n, Cohort: strings.Fields("a b c d e f g")},
			&audit.GroupsFixed{Job: "j", GroupOf: []uint32{1, 2, 1, 2, 1, 2, 1},
				Groups: []audit.GroupTerms{terms, terms}},
			&audit.SharersFixed{Job: "j", Sharers: []uint64{15, 7}},
			&audit.BatchAccepted{Job: "j",
				Accepted: []audit.Accepted{{Node: "a"}, {Node: "c"}, {Node: "e"}}},
			&audit.BatchAccepted{Job: "j",
				Accepted: []audit.Accepted{{Node: "b"}, {Node: "d"}, {Node: "f"}}},
			&audit.RoundCut{Job: "j"}, &audit.GroupsConfirmed{Job: "j", Survivors: []uint64{7, 7}})
		switch n {
		case 1:
			records = append(records,
				&audit.Incident{Job: "j", Round: 1, Node: "group 2", Reason: audit.ReasonGroupSum},
				&audit.GroupsCounted{Job: "j", Groups: []uint32{1}, LeftOut: []string{"b", "d", "f"}},
				&audit.RoundClosed{Job: "j"})
		case 2:
			records = append(records, &audit.RoundAbandoned{Job: "j"}, &audit.RoundVoid{Job: "j"})
		default:
			records = append(records, &audit.GroupsCounted{Job: "j", Groups: []uint32{1, 2}},
				&audit.RoundClosed{Job: "j"})
		}
	}
	return records
}

func TestPageShowsMaskedRounds(t *testing.T) {
	page, err := New(maskedRecords(100), Config{}).HTML()
	if err != nil {
		t.Fatal(err)
	}
	// The second decision does not mention masks, so they remain required.
	for text, want := range map[string]int{
		// also in the summary and the list of actions
		"masks: required, with at least hide_among 2 and colluders 1":  4,
		"Masked by secure aggregation":                                 1,
		"1 of 2 groups counted, threshold 3, 6 of 7 survived":          1,
		">2 groups, threshold 3, 6 of 7 survived":                      99,
		"not in the sum: b, d, f":                                      1,
		"group 1 (threshold 3, hide_among 2, colluders 1): a, c, e, g": 1,
		"the sum of group 2 failed verification in round 1 of job j":   1,
		">void\n": 1,
	} {
		if got := strings.Count(string(page), text); got != want {
			t.Errorf("%q is on the page %d times, want %d", text, got, want)
		}
	}
}

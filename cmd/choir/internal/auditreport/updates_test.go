package auditreport

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
)

// An unmasked job runs round 0. A job update then adds secure aggregation and exceeds the approved
// terms.
func TestPageShowsRoundsUnderTheirTerms(t *testing.T) {
	story := maskedRecords(1)
	masked := *story[4].(*audit.JobTerms)
	masked.Purpose, masked.Scope = "pricing", audit.Scope{Table: "t", Columns: []string{"x", "z"}}
	plain := audit.JobTerms{Job: "j", Purpose: "offers", Privacy: mechanism.None,
		Scope: audit.Scope{Table: "t", Columns: []string{"x", "y"}}}
	r := New(slices.Replace(story, 4, 5, []audit.Record{&plain,
		&audit.Decision{Action: audit.DecideApprove, Job: "j", Officer: "olga", Terms: plain.Digest()},
		&audit.RoundOpened{Job: "j", Cohort: []string{"a"}}, &audit.RoundClosed{Job: "j"},
		&audit.JobUpdated{Terms: masked},
		&audit.Decision{Action: audit.DecideApprove, Job: "j", Officer: "oleg", Terms: masked.Digest()},
		&audit.UpdateSettled{Job: "j"}}...), Config{})
	page, err := r.HTML()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{
		"Earlier terms, for rounds 0\n<tr><th>Purpose<td>offers":      1,
		"<th>Protection<td>no differential privacy; unmasked updates": 1,
		"<th>Approved by<td>olga<":                                    1,
		"<th>Approved by<td>oleg\n":                                   1,
		// once in the list of actions
		"purpose: from [offers] to [pricing]; columns: adds z and drops y; prot": 2,
		"group 1 (threshold 3": 1,
	} {
		if got := strings.Count(string(page), text); got != want {
			t.Errorf("%q is on the page %d times, want %d", text, got, want)
		}
	}
	if rounds := r.Jobs[0].Rounds; rounds[0].Updates != 0 || rounds[1].Updates != 1 {
		t.Errorf("rounds %+v and %+v", rounds[0], rounds[1])
	}
}

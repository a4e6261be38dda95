package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
)

// updatedRecords returns a log in which release 1 comes from unmasked round 1, and release 2 from
// rounds 1 and 2, of which round 2 is masked. A second job update follows both releases.
func updatedRecords() []audit.Record {
	plain := audit.JobTerms{Job: "j", Purpose: "offers", Privacy: mechanism.None}
	masked := plain
	masked.Masks = audit.Masks{HideAmong: 2}
	pricing := masked
	pricing.Purpose = "pricing"
	approve := func(officer string, t audit.JobTerms) audit.Record {
		return &audit.Decision{Action: audit.DecideApprove, Job: "j", Officer: officer, Terms: t.Digest()}
	}
	records := []audit.Record{&audit.Enrolled{Node: "a"}, &audit.JobSubmitted{Job: "j"}, &plain,
		approve("olga", plain)}
	for i, next := range []audit.JobTerms{masked, pricing} {
		n, model := uint64(i+1), [32]byte{byte(i + 1)}
		records = append(records, &audit.RoundOpened{Job: "j", Round: n},
			&audit.BatchAccepted{Job: "j", Round: n, Accepted: []audit.Accepted{{Node: "a"}}},
			&audit.RoundClosed{Job: "j", Round: n, Model: model},
			&audit.Released{Model: "m", Version: n, Job: "j", Variants: []audit.Variant{{Blob: model}}},
			&audit.JobUpdated{Terms: next}, approve(fmt.Sprint("for update ", n), next),
			&audit.UpdateSettled{Job: "j"})
	}
	return append(records, &audit.Decision{Action: audit.DecideHalt, Job: "j", Officer: "olga"})
}

func TestATraceHasTheTermsOfItsRounds(t *testing.T) {
	tr := NewTracer(updatedRecords())
	first, _ := tr.Releases("m@1")
	second, _ := tr.Releases("m@2")
	node, _ := tr.Node("a")
	both := []string{"offers", " masked updates", "\n  approved by \"for update 1\"",
		"for other terms: approved by \"olga\"",
		"rounds 1 had earlier terms:\n    Protection:  no differential privacy; unmasked updates"}
	for _, c := range []struct {
		text       string
		has, lacks []string
	}{
		{first[0].String(), []string{"offers", "unmasked updates",
			"\n  approved by \"olga\"", "later: halted"},
			[]string{"pricing", " masked", "for update", "earlier terms", "other terms"}},
		{second[0].String(), both, []string{"pricing", "for update 2"}},
		{node.String(), both, []string{"pricing", "for update 2"}},
	} {
		for _, want := range c.has {
			if !strings.Contains(c.text, want) {
				t.Errorf("no %q in\n%s", want, c.text)
			}
		}
		for _, wrong := range c.lacks {
			if strings.Contains(c.text, wrong) {
				t.Errorf("%q is in\n%s", wrong, c.text)
			}
		}
	}
}

package audit

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/protocol"
)

// Node a has been charged for the job, node b has not, and node c is revoked.
func TestWriteOffNamesEveryNode(t *testing.T) {
	all, some := Scope{Model: "m"}, Scope{Model: "m", Where: []Condition{{"shop", []string{"x"}}}}
	for _, c := range []struct {
		protocol              uint32
		scope                 Scope
		named, again, invited string
		want                  string
	}{
		{protocol.V4, all, "a b", "", "a b", ""},
		{protocol.V4, all, "a", "", "", "omits node b"},
		{protocol.V3, all, "", "", "a b", ""},
		{protocol.V4, some, "a", "", "a", ""},
		{protocol.V4, Scope{}, "a", "", "a", ""},
		{protocol.V4, some, "b", "", "", "omits node a"},
		{protocol.V4, some, "b", "a", "b", ""},
		{protocol.V4, some, "a", "", "a b", "the round invites node b"},
	} {
		terms := flatTerms("j", 30, 60)
		terms.Scope = c.scope
		j := &jobHistory{terms: terms}
		h := &history{ledger: ledgerOf(terms), uncharged: map[string]bool{"j": true},
			protocol: c.protocol, jobs: map[string]*jobHistory{"j": j},
			nodes:   map[string]*Enrolled{"a": {Node: "a"}, "b": {Node: "b"}, "c": {Node: "c"}},
			revoked: map[string]bool{"c": true}, enrolledAgain: map[string]bool{c.again: true}}
		h.ledger.Read(&Dated{1e12})
		h.ledger.Read(&RoundOpened{Job: "j", Cohort: []string{"a"}})
		round := &RoundOpened{Job: "j", Cohort: strings.Fields(c.invited),
			MinimumCohort: terms.MinimumCohort}
		err := h.writeOff(&WrittenOff{Job: "j", To: terms.Rounds, Nodes: strings.Fields(c.named)})
		if err == nil {
			err = h.checkRoundAllowed(j, round)
		}
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
		h.nodes["b"] = &Enrolled{Node: "b"}
		if err := h.checkExempt(j, round); err != nil {
			t.Errorf("%+v, after b has enrolled again: %v", c, err)
		}
	}
}

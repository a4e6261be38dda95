package state_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// BenchmarkOpenPrivateRound opens a round under an epsilon cap, with 100 nodes that have spent
// budget on many deleted jobs.
func BenchmarkOpenPrivateRound(b *testing.B) {
	story := load(b, "private")
	story.lines = append(story.lines, `> decide { record: $decide(olga 1 cap 1000000) }`,
		`> create_token { id: "u" secret_hash: @secret expires_ms: 9000 role: "node" uses: 97 }`)
	for i := range 97 {
		story.lines = append(story.lines, fmt.Sprintf(`> enrol { token_id: "u" secret_hash: @secret `+
			`name: "n%d" public_key: @key-%[1]d time_ms: 2000 }`, i))
	}
	states := history(b, story.entries(b))
	s := states[len(states)-1]
	open, err := command(`open_round { key { job: "one" attempt: 1 } kind: ROUND_KIND_STATISTICS ` +
		`roster: 100 term: 1 available: $bits(` + strings.Repeat("1", 100) + `) }`)
	if err != nil {
		b.Fatal(err)
	}
	price := dp.Price{1}
	for _, jobs := range []int{1, 365, 3650} {
		for len(s.Ledger.Accounts) < jobs {
			job := fmt.Sprint("old-", len(s.Ledger.Accounts))
			s.Ledger.Read(&audit.JobTerms{Job: job, Privacy: "{}", EntryPrice: price[:],
				RoundPrice: price[:], Budget: price[:]})
			s.Ledger.Read(&audit.RoundOpened{Job: job, Cohort: s.NodeNames()})
		}
		b.Run(fmt.Sprint(jobs, "-jobs"), func(b *testing.B) {
			for b.Loop() {
				if _, err := state.Apply(s, s.Index+1, 1, open); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

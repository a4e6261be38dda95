package auditreport

import (
	"encoding/json"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

func TestPageGivesBothEpsilonsOfSharedNoise(t *testing.T) {
	p := fedavg.Privacy{Protect: "example", Updates: "masked", Noise: "shared", HideAmong: 4,
		Epsilon: 3, Delta: 1e-5, Clip: 1, SampleRate: 1, Steps: 1, NoiseMultiplier: 2.4,
		StatisticsNoise: 6} // for two rounds
	text, _ := json.Marshal(p)
	entry, round, budget := dp.Charges(p)
	honest, err := dp.RDP(p.Delta, dp.Event{Multiplier: 20, Rate: 1, Steps: 1},
		dp.Event{Multiplier: 6, Rate: 1, Steps: 1}, dp.Event{Multiplier: 2.4, Rate: 1, Steps: 2})
	if err != nil {
		t.Fatal(err)
	}
	attempt := &audit.RoundOpened{Job: "j", Round: 1, Cohort: []string{"a"}}
	page, err := New([]audit.Record{&audit.Genesis{}, &audit.Enrolled{Node: "a"},
		&audit.JobSubmitted{Job: "j"}, &audit.JobTerms{Job: "j", Privacy: string(text),
			EntryPrice: entry[:], RoundPrice: round[:], Budget: budget[:]}, attempt, attempt},
		Config{}).HTML()
	alone := oversight.FormatEpsilon(budget.Epsilon(p.Delta))
	for _, want := range []string{"if each sum has 4 honest nodes", alone + " without honest peers",
		alone + " (" + oversight.FormatEpsilon(honest) + " with honest peers): a",
		`<td>a<td class="word">` + alone} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q; error %v", want, err)
		}
	}
}

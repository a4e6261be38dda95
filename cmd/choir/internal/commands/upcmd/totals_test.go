package upcmd

import (
	"fmt"
	"strings"
	"testing"
)

func TestTermsAndExamplesOfTotals(t *testing.T) {
	j := invitedJob{Schema: `{name: s, unit: row, label: sold, logPredictions: true,
  history: {by: [item], horizon: 14d, step: 7d, totals: true, plans: [offer]},
  columns: [{name: item, entity: true}, {name: day, kind: time}, {name: offer, kind: boolean},
    {name: sold, kind: numeric, max: 9}]}`}
	s, err := j.table()
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(describeImports(s), j.describeLog(s), predictArguments(s))
	for _, want := range []string{"item are stored", "forecasts are logged", "--next 2 plans.csv"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in %s", want, got)
		}
	}
}

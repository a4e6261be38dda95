package oversight

import (
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/privacy/audit"
)

func TestRecurrenceNamesTrialsAndRepeats(t *testing.T) {
	masks := audit.Masks{HideAmong: 3, Colluders: 1}
	for _, c := range []struct {
		privacy                 string
		masks                   audit.Masks
		renews, trials, repeats bool
	}{
		{privacy: mechanism.None, trials: true, repeats: true},
		{privacy: mechanism.None, masks: masks, repeats: true},
		{privacy: mechanism.None, masks: masks, renews: true, trials: true, repeats: true},
		{privacy: `{"protect":"example"}`, renews: true},
	} {
		var terms Terms
		terms.setFromRecord(&audit.JobTerms{Privacy: c.privacy, Masks: c.masks, Scope: audit.Scope{
			Model: "m", Table: "t", EveryMS: 86400e3, EveryRounds: 5, Renews: c.renews}})
		text := terms.recurrence()
		if strings.Contains(text, "2 trials") != c.trials ||
			strings.Contains(text, "is repeated") != c.repeats {
			t.Errorf("%+v: %s", c, text)
		}
	}
}

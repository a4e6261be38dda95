package rowsfile

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/usererr"
)

func TestARenamedColumnStopsAJointDraft(t *testing.T) {
	weight, mass := with("weight", cycle("1.5 2.5")), with("mass", cycle("1.5 2.5"))
	day := func(i int) string { return fmt.Sprintf("2026-03-%02d", 1+i/3) }
	for name, c := range map[string]struct {
		files   []string
		flags   DraftFlags
		refusal string
	}{
		"an input": {files: []string{weight, weight, mass},
			refusal: "column weight of a.csv and column mass of c.csv may be one column"},
		"kept":      {files: []string{weight, mass}, flags: DraftFlags{Keep: []string{"mass"}}},
		"ignored":   {files: []string{weight, mass}, flags: DraftFlags{Ignore: []string{"mass"}}},
		"two kinds": {files: []string{weight, with("channel", cycle("web app"))}},
		"a file has both": {
			files: []string{weight, mass, with("weight,mass", cycle("1.5,2.5 2.5,1.5"))}},
		"the time": {files: []string{with("day", day), with("date", day)},
			refusal: "may be one column"},
		"an ignored date": {files: []string{with("day", day), with("date", day)},
			flags: DraftFlags{Ignore: []string{"date"}}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := draftChainFrom(t, SchemaSource{Flags: &Flags{}, DraftFlags: c.flags}, "", c.files...)
			if c.refusal == "" {
				if err != nil {
					t.Fatal(err)
				}
				return
			}
			hinted, ok := errors.AsType[*usererr.Hinted](err)
			if !ok || !strings.Contains(err.Error(), c.refusal) || !strings.Contains(hinted.Hint, "--keep") {
				t.Errorf("got %v, want %q with a hint", err, c.refusal)
			}
		})
	}
}

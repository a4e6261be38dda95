package store

import (
	"fmt"
	"testing"

	"choir.example/node/internal/nodetest"
)

func TestNegativeDurationsStopALaterFile(t *testing.T) {
	type file struct {
		end     string // of the unusual rows; orders start on 2026-03-04 at 15:00
		unusual int    // of 100 rows
		refusal string // if set, the file is then imported with AsIs
	}
	const early, sameDay = "2026-03-01", "2026-03-04"
	for name, c := range map[string]struct {
		min   int
		files []file
	}{
		"each mistake": {0, []file{{},
			{early, 1, "day.csv:2: column end: the duration is negative in 1 of 100"},
			{early, 2, "negative in 2 of 100"}, {}}},
		"ends without a time of day": {0, []file{{sameDay, 5, ""}, {sameDay, 7, ""},
			{early, 1, "negative in 1 of 100"}}},
		"many ends on the same day": {0, []file{{}, {sameDay, 60, "negative in 60 of 100"}}},
		"intended":                  {-9, []file{{}, {early, 1, ""}, {early, 30, ""}}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &till{forgetful: newForgetful(t)}
			_, err := f.SetSchema("t", nodetest.ParseSchema(t, fmt.Sprintf(`{"name":"t","unit":"row",
				"label":"end","grow":true,"columns":[{"name":"start","kind":"time"},
				{"name":"items","kind":"numeric","max":9},
				{"name":"end","kind":"numeric","since":"start","duration":"days",
				"min":%d,"max":9}]}`, c.min)))
			f.ok(err)
			for n, one := range c.files {
				text := "start,items,end\n"
				for i := range 100 {
					end := "2026-03-07"
					if i < one.unusual {
						end = one.end
					}
					text += fmt.Sprintf("2026-03-04 15:%02d:%02d,%d,%s\n", 2*n+i/60, i%60, 1+i%5, end)
				}
				if one.refusal != "" {
					f.refuses(text, one.refusal)
				}
				f.passes(text, one.refusal != "")
			}
		})
	}
}

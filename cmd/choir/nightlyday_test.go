package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// A shop drafts from one day. The next day's rows differ only in their date, and a day later the
// shop follows the draft's comments on the columns that had one value.
func TestDraftFromOneDay(t *testing.T) {
	t.Parallel()
	day := func(same string) []byte {
		text := "day,holiday,weather,price,sold\n"
		for i := range 60 {
			text += fmt.Sprintf("%s,%d.5,%d\n", same, 3+i%7, 20+i*7%23)
		}
		return []byte(text)
	}
	withNightly(t, func(n nightly) {
		want := func(same, flags string) {
			said, ok := n.load(day(same), flags)
			if !ok || strings.Contains(said, "warning") {
				n.t.Errorf("%s: %s", same, said)
			}
		}
		schema := n.draft(day("1999-12-20,0,rain"), "--label sold")
		want("1999-12-20,0,rain", "--schema ./orders.yaml")
		want("1999-12-21,0,rain", "")
		n.write("orders.yaml", "%s\n  - {name: holiday, kind: numeric, max: 1}\n"+
			"  - {name: weather, kind: category, categories: [rain]}\n",
			regexp.MustCompile(`(?m)^(ignore:|.*move it to columns.*)\n`).ReplaceAllString(schema, ""))
		want("1999-12-22,1,sun", "--schema ./orders.yaml")
	})
}

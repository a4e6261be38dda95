package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// A shop drafts a schema from one day. The next day's rows differ only in their date. A day later,
// the shop follows the draft's comments about the columns that had a single value.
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
			regexp.MustCompile(`(?m)^(ignore:|.*if it varies in later files.*)\n`).
				ReplaceAllString(schema, ""))
		want("1999-12-22,1,sun", "--schema ./orders.yaml")
	})
}

// A small file has too few keys to be sure that they were rounded. If such keys repeat, the error
// names rounding as the cause.
func TestKeysThatRepeatAreBlamedOnRounding(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		n.write("orders.yaml", "name: orders\nunit: row\nlabel: sold\ncolumns:\n"+
			"  - {name: order, key: true}\n  - {name: price, kind: numeric, max: 9}\n"+
			"  - {name: sold, kind: boolean, required: true}\n")
		said, ok := n.load([]byte("order,price,sold\n4826300012345670,1,yes\n4826300012345670,2,no\n"),
			"--schema ./orders.yaml")
		if ok || !strings.Contains(said, "rounded") || strings.Contains(said, "another column") {
			n.t.Error(said)
		}
	})
}

package rowsfile

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestAFileDoesNotReplaceTheEventsOfASession(t *testing.T) {
	file := func(group string) []string {
		return all(rows(group+",day,total,back", 300, func(i int) string {
			return fmt.Sprintf("%d,2026-03-%02d,%d.5,%v", 7000+i/3, 1+i/12, i%17, i%7 < 2)
		}))
	}
	checkDrafts(t, map[string]draftCase{
		"orders": {files: file("order_id"), label: "back", want: all("order_id, group"),
			not: all("replaceGroups")},
		"sessions": {files: file("session_id"), label: "back",
			want: all("session_id, group")},
	})
}

func TestDraftListsStatuses(t *testing.T) {
	open := DraftFlags{Pending: all("Open")}
	twice := func(values string) []string { return all(labelled(values), labelled(values)) }
	rare := all(labelled("paid paid lost") + "3.25,divorced\n")
	dates := all(strings.ReplaceAll(deliveries(), ",,", ",open,"))
	cases := map[string]draftCase{
		"two statuses": {files: twice("paid lost"), positive: "lost",
			want: all(`oneOf: \[lost\], noneOf: \[paid\]`)},
		"a guess from the remaining pair": {files: twice("paid paid lost open"), flags: open,
			wantJoint: all(`oneOf: \[lost\], noneOf: \[paid\], pending: \[Open\]`), not: all("no row has")},
		"a guess from one file": {files: all(labelled("paid paid lost")),
			wantJoint: all(`oneOf: \[lost\], noneOf: \[paid\]`)},
		"yes and no": {files: twice("yes no open"), flags: open,
			want: all(`back, kind: boolean, required: true, pending: \[Open\]`)},
		"classes": {files: twice("a b c open"), flags: open, want: all(`\[a, b, c\].*pending`)},
		"numbers": {files: twice("1.5 2.25 7.5 open"), flags: open,
			want: all(`back, kind: numeric.*pending`)},
		"filled": {files: twice("x _ open"), flags: DraftFlags{Filled: true, Pending: open.Pending},
			want: all(`pending: \[Open\], filled`)},
		"since": {files: dates, label: "delivered_at", not: all("no row has"),
			flags: DraftFlags{Since: "booked", Pending: open.Pending}, want: all(`pending.*since: booked`)},
		"a value that no row has": {files: twice("paid lost opens"), positive: "lost", flags: open,
			want: all(`no row has the --pending value "Open"; did you mean "opens"`)},
		"a list": {files: twice("paid lost open"), flags: DraftFlags{Pending: all("open,paid")},
			refusal: "repeat --pending"},
		"both flags": {files: twice("paid lost open"), positive: "open", flags: open,
			refusal: "both --positive and --pending"},
		"a rare status": {files: rare, positive: "lost",
			want: all(`noneOf: \[paid\]`, `warning: .*treats as pending.*"divorced"`),
			not:  all(`#.*divorced`)},
		"counts": {files: all(orderLines("status", cycle("paid lost open"))), label: "status",
			flags: open, want: all(`\nopen +100 +pending`), not: all(`\(empty\)`, "skipping")},
		"pending rows without an id": {label: "status", flags: open, wantJoint: all(`order_id +key`),
			files: all(orderLines("order_id,status", func(i int) string {
				return cmp.Or(onlyIf(i%9 == 0, ",open"), from("A%d,", 7000)(i)+cycle("paid lost")(i))
			}))},
		"a guess that one customer has": {label: "status", wantJoint: all("not for other parties"),
			files: all(orderLines("customer_id,status", func(i int) string {
				return cmp.Or(onlyIf(i%9 == 0, "C1,insolvent"), from("C%d,paid", 2)(i%40))
			}))},
		"a public status": {files: rare, positive: "lost", flags: DraftFlags{PublicValues: all("back")},
			want: all(`noneOf: \[divorced, paid\]`)},
		"only rare negatives": {files: all(labelled("lost") + "3.25,moved\n4.25,ill\n"), positive: "lost",
			want: all("a new value will count as no"), not: all("noneOf")},
	}
	for name, c := range cases {
		c.label = cmp.Or(c.label, "back")
		cases[name] = c
	}
	checkDrafts(t, cases)
}

package rowsfile

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"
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
		"since": {files: dates, label: "delivered_at", asIs: true, not: all("no row has"),
			flags: DraftFlags{Since: "booked", Pending: open.Pending, LabelDelay: "0"},
			want:  all(`pending.*since: booked`)},
		"a value that no row has": {files: twice("paid lost opens"), positive: "lost", flags: open,
			refusal: `no row has the --pending value "Open"\npass --pending opens `},
		"a value of later files": {files: twice("paid lost void"), positive: "lost", flags: open,
			want: all(`pending: \[Open\]`), not: all("no row has")},
		"none and a value": {files: twice("paid lost open"), positive: "lost",
			flags: DraftFlags{Pending: all("none", "open")}, refusal: "either values or none"},
		"a list": {files: twice("paid lost open"), flags: DraftFlags{Pending: all("open,paid")},
			refusal: "repeat --pending"},
		"both flags": {files: twice("paid lost open"), positive: "open", flags: open,
			refusal: "both --positive and --pending"},
		"a rare status": {files: rare, positive: "lost", flags: final,
			want: all(`noneOf: \[paid\]`, `warning: .*treats as pending.*"divorced"`),
			not:  all(`#.*divorced`)},
		"counts": {files: all(orderLines("status", cycle("paid lost open"))), label: "status",
			flags: open, want: all(`\nopen +100 +pending`), not: all(`\(empty\)`, "skipping")},
		"pending rows without an id": {label: "status", flags: open, wantJoint: all(`order_id +key`),
			files: all(orderLines("order_id,status", func(i int) string {
				return cmp.Or(onlyIf(i%9 == 0, ",open"), from("A%d,", 7000)(i)+cycle("paid lost")(i))
			}))},
		"a guess that one customer has": {label: "status", jointOnly: true,
			refusal: `positive class.*"insolvent"\n.*--public-values status`,
			files: all(orderLines("customer_id,status", func(i int) string {
				return cmp.Or(onlyIf(i%9 == 0, "C1,insolvent"), from("C%d,paid", 2)(i%40))
			}))},
		"a public status": {files: rare, positive: "lost",
			flags: DraftFlags{PublicValues: all("back"), Pending: final.Pending},
			want:  all(`noneOf: \[divorced, paid\]`)},
		"only rare negatives": {files: all(labelled("lost") + "3.25,moved\n4.25,ill\n"), positive: "lost",
			flags: final, want: all("false for any other"), not: all("noneOf")},
	}
	for name, c := range cases {
		c.label = cmp.Or(c.label, "back")
		cases[name] = c
	}
	checkDrafts(t, cases)
}

func TestDraftAsksAboutOpenRows(t *testing.T) {
	// There is one order a day, and a third of them come back after 40 days.
	day := func(i int) string {
		return time.Date(2020, 1, 1+i, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	}
	file := func(label func(i int) string) []string {
		return all(rows("placed,total,back", 300, func(i int) string {
			return fmt.Sprintf("%s,%d.5,%s", day(i), i%17, label(i))
		}))
	}
	returned := func(i int) bool { return i%3 == 0 && i+40 < 300 }
	dates := file(func(i int) string { return onlyIf(returned(i), day(i+40)) })
	marks := file(func(i int) string { return onlyIf(i%3 == 0 && i < 200, "x") })
	// A delivery takes up to 20 days, so the newest rows have only the fast ones.
	arrivals := file(func(i int) string { return onlyIf(i+1+i%20 < 300, day(i+1+i%20)) })
	statuses := file(func(i int) string {
		return cmp.Or(onlyIf(i >= 280, "on the way"), cycle("paid lost void")(i))
	})
	cases := map[string]draftCase{
		"a status of the newest rows": {files: statuses, positive: "lost",
			refusal: `"on the way", "paid", "void"\n.*with --pending="on the way"; .*--pending none`},
		"a status that sounds open": {files: file(cycle("paid lost pending")), positive: "lost",
			refusal: "probably with --pending pending;"},
		"final statuses": {files: file(cycle("paid lost void")), positive: "lost",
			refusal: "no value looks open, so pass --pending none"},
		"a delay does not name the values": {files: statuses, positive: "lost",
			flags: DraftFlags{LabelDelay: "30d"}, refusal: "--pending"},
		"none is pending": {files: statuses, positive: "lost", flags: DraftFlags{Pending: all("none")},
			want: all(`noneOf: \[on the way, paid, void\]`), not: all("pending: ")},
		"two values in several spellings": {files: file(cycle("paid lost Paid")), positive: "lost",
			want: all(`oneOf: \[lost\]`)},
		"yes and no": {files: file(cycle("yes no no")), want: all("back, kind: boolean")},
		"dates": {files: dates, flags: DraftFlags{Filled: true, Pending: all("none")},
			refusal: "probably with --label-delay 40d; .*--label-delay 0"},
		"a duration": {files: arrivals, flags: DraftFlags{Since: "placed"},
			refusal: "only the short durations\n.*probably with --label-delay 20d; .*--label-delay 0"},
		"a duration with its delay": {files: arrivals,
			flags: DraftFlags{Since: "placed", LabelDelay: "20d"},
			want:  all("since: placed", "labelDelay: 20d")},
		"marks that stop":  {files: marks, refusal: `probably with --label-delay 10\dd;`},
		"marks throughout": {files: file(cycle("x _ _")), refusal: "so pass --label-delay 0"},
		"no dates":         {files: all(labelled("x _ _")), refusal: "--label-delay 0 if all rows"},
		"no delay": {files: dates, flags: DraftFlags{Filled: true, LabelDelay: "0d"},
			want: all("filled: true"), not: all("labelDelay")},
		"a negative delay": {files: marks, flags: DraftFlags{LabelDelay: "-1d"},
			refusal: "expected a duration"},
	}
	for name, c := range cases {
		c.label = "back"
		cases[name] = c
	}
	checkDrafts(t, cases)
}

package rowsfile

import (
	"cmp"
	"fmt"
	"testing"
)

func TestDraftAsksAboutOddLabels(t *testing.T) {
	early := all(rows("start,end,kg", 300, func(i int) string {
		return fmt.Sprintf("%s,%s,%d.5", placedAt(i, 2), placedAt(i, 1+i%5), i%17)
	}))
	oneEnd := func(end string) []string {
		return all(rows("start,end,kg", 300, func(i int) string {
			return fmt.Sprintf("2026-03-04 15:%02d:00,%s,%d.5", i%60,
				cmp.Or(onlyIf(i == 7, end), fmt.Sprintf("2026-03-%02d", 5+i%9)), i%17)
		}))
	}
	since := DraftFlags{Since: "start", LabelDelay: "0"}
	languages := all(labelled("paid lost void"), labelled("da weg leer"))
	codes := all(rows("kg,back", 2*5000, func(i int) string {
		return fmt.Sprintf("%d.5,K%d", i%17, i/2)
	}))
	checkDrafts(t, map[string]draftCase{
		"many negative durations": {files: early, label: "end", flags: since,
			refusal: "negative in 60 of 300 rows\n.*--as-is"},
		"intended negative durations": {files: early, label: "end", flags: since, asIs: true,
			want: all("name: end, kind: numeric, min: -")},
		"an end on the day of its start": {files: oneEnd("2026-03-04"), label: "end", flags: since,
			want: all("name: end, kind: numeric, max"), not: all("negative")},
		"a placeholder": {files: oneEnd("1970-01-01"), label: "end", flags: since,
			refusal: "negative in 1 of 300 rows, and would count as 0\n.*--missing VALUE.*--as-is"},
		"a confirmed 0": {files: oneEnd("1970-01-01"), label: "end", flags: since, asIs: true,
			want: all("name: end, kind: numeric, max"), not: all("negative")},
		"no common class": {files: languages, label: "back", jointOnly: true,
			refusal: "no class in common\n.*--as-is"},
		"own classes": {files: languages, label: "back", jointOnly: true, asIs: true,
			want: all(`\[da, leer, lost, paid, void, weg\]`)},
		"too many classes": {files: codes, label: "back", refusal: "back=numeric.*--baskets"},
	})
}

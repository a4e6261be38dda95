package rowsfile

import (
	"cmp"
	"fmt"
	"testing"
	"time"
)

func weights(i int) string {
	if i%10 < 3 {
		return cycle("not_weighed see_note_12")(i)
	}
	return fmt.Sprint(1 + i*7919%3000)
}

func TestEveryGuessHasAnOverride(t *testing.T) {
	kind := func(choices ...string) DraftFlags { return DraftFlags{Kind: choices} }
	one := func(name string, cell func(int) string) []string { return all(orderLines(name, cell)) }
	depots := one("发货仓", cycle("华东仓 华南仓 华北仓"))
	// Only one customer uses the last agent, in ten rows.
	agents := one("customer_id,agent", func(i int) string {
		return fmt.Sprintf("C%d,%s", i%30, cmp.Or(onlyIf(i%30 == 0, "solo"), cycle("acme zenith")(i/30)))
	})
	shipped := one("placed,shipped", func(i int) string {
		day := time.Date(2026, 6, 1+i/3, 0, 0, 0, 0, time.UTC)
		return day.Format("2-Jan-06,") +
			cmp.Or(onlyIf(i%4 == 0, "not captured"), day.AddDate(0, 0, 1+i%5).Format("2-Jan-06"))
	})
	from20 := func(i int) string { return fmt.Sprintf("area %c", 'a'+i%20) }
	cases := map[string]draftCase{
		"codes": {files: one("a", cycle("3 9 27 81")), flags: kind("a=category"),
			want: all(`name: a, kind: category, categories: \["3", "9", "27", "81"\]`)},
		"numbers": {files: one("store_type", cycle("01 02 03 04")), flags: kind("store_type=numeric"),
			want: all(`name: store_type, kind: numeric`), not: all("remarks")},
		"ids":   {files: one("a", cycle("3 9 27 81")), flags: kind("a=id"), want: all(`a +input .*hashed id`)},
		"texts": {files: one("a", cycle("x y")), flags: kind("a=text"), want: all(`name: a, kind: text`)},
		"durations": {files: one("a", cycle("10:20:00 11:00:00")), flags: kind("a=duration"),
			want: all(`name: a, .*duration: hours`)},
		"a numeric label": {files: one("stars", cycle("1 2 3 4 5")), label: "stars",
			flags: kind("stars=numeric"), want: all(`name: stars, kind: numeric`)},
		"remarks": {files: append(one("weight", weights), one("weight", weights)...),
			want: all(`name: weight, kind: numeric, .*remarks: true`), not: all("weighed")},
		"remarks in the label": {files: one("weight", weights), label: "weight",
			want: all(`name: weight, kind: numeric`, ` (90|180) +pending`)},
		"remarks among dates": {files: shipped, label: "shipped",
			flags: DraftFlags{Since: "placed", LabelDelay: "0"},
			want:  all(`since: placed, remarks: true`, ` 75 +pending`)},
		"a device": {files: one("device_id", func(i int) string { return fmt.Sprint(i * 37 % 200 * 1571) }),
			not: all(`device_id, kind: numeric`)},
		"an invoice": {files: one("invoiceNumber", from("0%d", 301234567)),
			want: all(`name: invoiceNumber, key: true`)},
		"a numeric key": {flags: DraftFlags{Key: all("a")}, want: all(`{name: a, key: true}`),
			files: one("a", func(i int) string { return fmt.Sprint(i * 7919 % 10007) })},
		"a key with a word": {flags: DraftFlags{Key: all("a")}, want: all(`{name: a, key: true}`),
			files: one("a", func(i int) string { return cmp.Or(onlyIf(i == 7, "x"), fmt.Sprint(i*31)) })},
		"a ticket": {want: all(`Ticket # +key`),
			files: one("Ticket #", func(i int) string { return cmp.Or(onlyIf(i == 7, "x"), fmt.Sprint(900+i*31)) })},
		"provinces": {files: one("address", from20), flags: kind("address=category"),
			want: all(`address +input .*hashed id`, "--public-values"), not: all("area a")},
		"public provinces": {files: one("address", from20), want: all(`address +input .*category \(20\)`),
			flags: DraftFlags{Kind: all("address=category"), PublicValues: all("address")}},
		"a count": {files: one("Qty #", from("%d", 1)), flags: DraftFlags{Keep: all("Qty #")},
			want: all(`Qty # +input .*numeric`)},
		"not numbers": {files: one("a", cycle("1kg 2kg")), flags: kind("a=numeric"),
			refusal: `(?s)column a .* cannot be numeric.*"1kg".*--missing`},
		"no such kind":   {files: depots, flags: kind("price=money"), refusal: "the kinds are"},
		"no such column": {files: depots, flags: kind("prize=id"), refusal: `did you mean "price"`},

		"like names": {files: depots, want: all(`发货仓 +left out .*personal data`)},
		"like names, kept": {files: depots, flags: DraftFlags{Keep: all("发货仓")},
			want: all(`发货仓 +input`, "--public-values"), not: all("华东")},
		"like names, public": {files: depots, want: all(`categories: \[华东仓, 华北仓, 华南仓\]`),
			flags: DraftFlags{Keep: all("发货仓"), PublicValues: all("发货仓")}},
		"firms": {files: agents, flags: DraftFlags{Keep: all("agent")},
			want: all(`categories: \[acme, zenith\]`, `withholds.*"solo"`, "if they name people")},
		"staff": {files: one("driver_name", cycle("kwame siobhan tunde")),
			flags: DraftFlags{Keep: all("driver_name")},
			want:  all(`driver_name +input .*hashed id`), not: all("kwame")},
		"addresses": {files: one("contact", cycle("a@example.com b@example.com")),
			flags: DraftFlags{Keep: all("contact"), Kind: all("contact=category")},
			want:  all(`contact +input .*hashed id`), not: all("example.com")},
	}
	for name, c := range cases {
		c.label = cmp.Or(c.label, "back")
		cases[name] = c
	}
	checkDrafts(t, cases)
}

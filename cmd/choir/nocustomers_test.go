package main

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestErasuresSkipTablesWithoutCustomers(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	recallStory(t, func(l *life) {
		rows := "date,item,units\n"
		for i := range 84 {
			rows += fmt.Sprintf("2020-03-%02d,%c,%d\n", 1+i/3, 'a'+i%3, i*i%97)
		}
		l.write("sales.csv", "%s", rows)
		const draft = "data schema --draft ./sales.csv --label units"
		plain, notes, _ := l.command(draft)
		l.expect(notes, "choir data schema --no-customers")
		if strings.Contains(plain, "noCustomers") {
			l.failf(rulePrinted, "the draft made the declaration: %s", plain)
		}
		l.write("plain.yaml", "%s", plain)
		l.write("declared.yaml", "%s", l.choir(draft+" --no-customers"))
		l.expect(l.waitingFor(exitUsage, draft+" --no-customers --owner item"),
			"item is an owner, session or group column")
		l.write("grouped.yaml", "%s  - {name: order, group: true}\nnoCustomers: true\n", plain)

		const schema = "data schema --config ./n1.yaml "
		const erase = "data erase --config ./n1.yaml --owner 17 --yes"
		l.addLetters(l.shops[0], true, "anna")
		l.switchOff(l.shops[0])
		l.refuses(schema+"./grouped.yaml", "order is an owner, session or group column")
		l.refuses(schema+"--no-customers --table letters", "who is an owner, session or group column")
		_, notes, _ = l.command("data import --config ./n1.yaml --schema ./declared.yaml ./sales.csv")
		l.expect(notes, "erasures skip table sales")
		l.choir(erase)
		_, notes, _ = l.command(schema + "./plain.yaml")
		l.expect(notes, "erasures no longer skip table sales")
		l.refuses(erase, "choir data schema --no-customers --table NAME")
		l.expect(l.choir(schema+"--no-customers --table sales"), "noCustomers: true")
		l.write("more.csv", "date,item,units\n2020-03-29,a,5\n")
		l.choir("data import --config ./n1.yaml --schema ./plain.yaml ./more.csv")
		l.expect(l.choir(erase), "declared to describe no customers: sales")

		l.switchOn(l.shops[0])
		const skipped = `"skipped_tables":{"n1":"sales"}`
		l.expect(l.waiting("privacy erase --owner 18 --context ./olga --nodes n1,n2 --wait 5h -o json"),
			`"outstanding":[],`+skipped)
		l.expect(l.choir("audit report -o json"), skipped)
		_, notes, _ = l.command("privacy erasures --all")
		l.expect(notes, "describe no customers: n1 (sales)")
	})
}

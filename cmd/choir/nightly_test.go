package main

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

// nightlyOrders is the number of orders per day at the start of TestAYearOfExports.
const nightlyOrders = 40

// nightly is a stopped node whose owner imports exports.
type nightly struct{ *life }

func withNightly(t *testing.T, story func(n nightly)) {
	synctest.Test(t, func(t *testing.T) {
		n := nightly{newLife(t, 0)}
		defer n.end()
		fault := faultOf(func() {
			n.write("pass", "many voices, one song\n")
			n.bootstrapCoordinator()
			n.write("n1.yaml", "name: n1\ndir: n1\n")
			n.switchOn(&lifeShop{name: "n1"})
			// simulating idle days would be slower than the imports
			for _, stop := range slices.Backward(n.stops) {
				stop()
			}
			story(n)
		})
		if fault != nil {
			t.Fatal(fault.text)
		}
	})
}

// load imports a file and returns all of the command's output.
func (n nightly) load(file []byte, flags string) (said string, ok bool) {
	n.write("export", "%s", file)
	out, messages, ok := n.command("data import --config ./n1.yaml ./export " + flags)
	return strings.ReplaceAll(messages+out, n.dir, ""), ok
}

// draft drafts orders.yaml from a file.
func (n nightly) draft(file []byte, flags string) string {
	n.write("orders.csv", "%s", file)
	schema := n.choir("data schema --draft ./orders.csv %s", flags)
	n.write("orders.yaml", "%s", schema)
	return schema
}

// stored returns the table's schema, and the number of its rows.
func (n nightly) stored() (schema string, rows int) {
	var list struct{ Imports []struct{ Rows int } }
	n.must(json.Unmarshal([]byte(n.choir("data list --config ./n1.yaml -o json")), &list))
	for _, one := range list.Imports {
		rows += one.Rows
	}
	return n.choir("data schema --config ./n1.yaml"), rows
}

// A shop drafts its schema from one month, and then imports each night for a year. It says once
// that its exports hold new and changed rows. On twenty days, the first export that it tries
// contains a mistake.
func TestAYearOfExports(t *testing.T) {
	tier.Soak.Require(t)
	t.Parallel()
	withNightly(t, func(n nightly) {
		shop, start := newExportingShop(1+testseed.Of(t), nightlyOrders), time.Now().Truncate(aDay)
		n.firstMonth(shop, start)
		left, warnings := mistakes, 0
		flags := "--exports rows"
		for day := 30; day < 30+365; day++ {
			time.Sleep(aDay)
			tonight := shop.night(day, start.AddDate(0, 0, day))
			if len(left) > 0 && day > 35+17*(len(mistakes)-len(left)) &&
				len(tonight) > nightlyOrders/2 && left[0].spoilt(tonight) > 0 {
				n.wantNamed(day, left[0], tonight)
				left = left[1:]
			}
			said, ok := n.load(tonight.csv(), flags)
			flags = ""
			if !ok {
				n.t.Fatalf("day %d is refused: %s", day, said)
			}
			if strings.Contains(said, "warning") {
				warnings++
				n.t.Logf("day %d: %s", day, said)
			}
		}
		if _, rows := n.stored(); rows != shop.known || warnings > 3 || len(left) > 0 {
			n.t.Errorf("%d rows, want %d; %d warnings, want at most 3; %d mistakes were not tried",
				rows, shop.known, warnings, len(left))
		}
	})
}

// firstMonth drafts a schema, adopts the key that the draft suggests, and imports the rows.
func (n nightly) firstMonth(shop *exportingShop, start time.Time) {
	month := export{exportHeader}
	for day := range 30 {
		for _, row := range shop.night(day, start.AddDate(0, 0, day))[1:] {
			if row[atReturned] != "" {
				month = append(month, row)
			}
		}
	}
	time.Sleep(30 * aDay)
	const flags = "--numbers 1249,5 --zone Europe/Berlin"
	schema := n.draft(month.csv(), "--label returned --key order "+flags)
	if said, ok := n.load(month.csv(), "--schema ./orders.yaml --dates day-first "+flags); !ok {
		n.t.Fatalf("the first month is refused: %s\n%s", said, schema)
	}
}

// spoilt returns the number of lines that a mistake adds or changes. Rows without an outcome are
// not counted, because they are not read. The result is at least 1 if the number of lines changes.
func (m mistake) spoilt(right export) (lines int) {
	was, is := string(right.csv()), string(m.spoil(right.clone()))
	for line := range strings.Lines(is) {
		if !strings.Contains(was, line) && !strings.HasSuffix(line, ";\r\n") {
			lines++
		}
	}
	if strings.Count(was, "\n") != strings.Count(is, "\n") {
		return max(lines, 1)
	}
	return lines
}

var namesALine = regexp.MustCompile(`export:\d+|lines? \d+`)

// wantNamed checks that a corrupted export is rejected with the location of the error and a fix,
// and that the table is unchanged. With a non-default seed, a mistake may affect too few rows for a
// rejection; a warning is then enough.
func (n nightly) wantNamed(day int, m mistake, right export) {
	schema, rows := n.stored()
	said, ok := n.load(m.spoil(right.clone()), "")
	n.t.Logf("day %d, %s: %s", day, m.what, said)
	chosen := testseed.Of(n.t) != 0
	warned := chosen && m.spoilt(right) < 10 && strings.Contains(said, "warning")
	named := regexp.MustCompile(m.named).MatchString(said) && namesALine.MatchString(said)
	if ok && !warned || !named {
		n.t.Errorf("day %d, %s: imported: %v; want a refusal that names the line, and %s", day, m.what,
			ok, m.named)
	}
	if schemaAfter, rowsAfter := n.stored(); !ok && (schemaAfter != schema || rowsAfter != rows) {
		n.t.Errorf("day %d, %s: the refused file has changed the table", day, m.what)
	}
}

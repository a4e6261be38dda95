package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/testutil/tier"
)

// publicTable is a public data set that a shop could have exported period by period.
type publicTable struct {
	file, label string
	period      func(row []string) string // must sort chronologically
	shop        int                       // index of the field that identifies the shop
}

func dayOfMinute(field int) func([]string) string {
	return func(row []string) string {
		minute, _ := strconv.Atoi(row[field]) // the data sets have whole minutes
		return fmt.Sprintf("%04d", minute/(24*60))
	}
}

var publicTables = []publicTable{
	{"fresh-retail/sales.csv.gz", "sales", func(row []string) string { return row[4] }, 1},
	{"green-taxi/trips.csv.gz", "seconds", dayOfMinute(2), 0},
	{"online-retail/purchases.csv.gz", "item", dayOfMinute(3), 1},
	{"sba-loans/loans.csv.gz", "default", func(row []string) string { return row[3] }, 0},
	{"online-shoppers/online_shoppers_intention.csv", "Revenue", func(row []string) string {
		return fmt.Sprintf("%02d", strings.Index("JanFebMarAprMayJunJulAugSepOctNovDec", row[10][:3]))
	}, 13},
}

// Real data sets, split into days, months or years, import successfully. Each is tested whole and
// with the rows of two individual shops.
func TestPublicTablesByPeriod(t *testing.T) {
	tier.Datasets.Require(t)
	dir := tier.DataDir(t)
	for _, table := range publicTables {
		rows := readPublic(t, filepath.Join(dir, table.file))
		sizes := map[string]int{}
		for _, row := range rows[1:] {
			sizes[row[table.shop]]++
		}
		shops := slices.Sorted(maps.Keys(sizes))
		slices.SortStableFunc(shops, func(a, b string) int { return sizes[b] - sizes[a] })
		for _, shop := range []string{"all", shops[0], shops[len(shops)/3]} {
			t.Run(filepath.Dir(table.file)+"/"+shop, func(t *testing.T) {
				t.Parallel()
				withNightly(t, func(n nightly) { n.byPeriod(table, rows, shop) })
			})
		}
	}
}

func readPublic(t *testing.T, path string) [][]string {
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text, err := readers.Decompress(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(text).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// byPeriod drafts a schema from the first periods that total 300 rows, and imports the other
// periods one by one.
func (n nightly) byPeriod(table publicTable, rows [][]string, shop string) {
	periods := map[string][][]string{}
	for _, row := range rows[1:] {
		if shop == "all" || row[table.shop] == shop {
			periods[table.period(row)] = append(periods[table.period(row)], row)
		}
	}
	var waiting [][]string
	imports, warnings, flags := 0, 0, "--schema ./orders.yaml"
	for _, period := range slices.Sorted(maps.Keys(periods)) {
		if waiting = append(waiting, periods[period]...); imports == 0 && len(waiting) < 300 {
			continue
		}
		var file bytes.Buffer
		n.must(csv.NewWriter(&file).WriteAll(append(rows[:1:1], waiting...)))
		if imports == 0 {
			n.draft(file.Bytes(), "--label "+table.label)
		}
		said, ok := n.load(file.Bytes(), flags)
		if !ok {
			n.t.Errorf("%s is refused: %s", period, said)
		} else if strings.Contains(said, "warning") {
			warnings++
			n.t.Logf("%s: %s", period, said)
		}
		imports, waiting, flags = imports+1, nil, ""
	}
	n.t.Logf("%d imports, %d with a warning", imports, warnings)
	if warnings > 3 {
		n.t.Error("want at most 3 with a warning")
	}
}

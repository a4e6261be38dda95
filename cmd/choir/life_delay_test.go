package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"choir.example/node/store"
)

const ruleDelay = "a label counts once it has been reported after its delay"

const lifeDelay = 10 * lifeDay

func returnsSchema(values []string) string {
	return fmt.Sprintf(`{name: orders, unit: line, label: y, grow: true, labelDelay: 10d, %s ID
  {name: order, group: true}, {name: customer, owner: true, required: true},
  {name: at, kind: time, inherit: true}, {name: x, kind: numeric, max: 1, inherit: true},
  {name: till, entity: true}, {name: z, kind: numeric, max: 1},
  {name: way, kind: category, shareable: true, categories: [%s]}, {name: y, kind: boolean}]}
`, lifeHistory, strings.Join(values, ", "))
}

// reportLabels records that the rows' labels were reported at a time. It returns how many matured.
func reportLabels(rows []*rawRow, at int64) (matured int) {
	for _, r := range rows {
		if r.waits && r.at+lifeDelay <= at {
			r.waits, matured = false, matured+1
		}
	}
	return matured
}

// newestTime returns how recent a file with these rows is.
func newestTime(rows []*rawRow) (at int64) {
	for _, r := range rows {
		at = max(at, r.at)
	}
	return at
}

func matureRows(rows []*rawRow) []*rawRow {
	return slices.DeleteFunc(slices.Clone(rows), func(r *rawRow) bool { return r.waits })
}

// importOldExport imports a file that ends 30 days ago. The rows of its last days must wait,
// although their delay has ended since. If the table has a key, the file also contradicts mature
// labels, and a later export repeats half of it.
func (l *life) importOldExport() bool {
	s := pick(l, l.shops...)
	l.tell("   at %s", s.name)
	end := time.Now().Unix() - 30*lifeDay
	added, _ := l.drawRows(80, s.growth, false)
	added = slices.DeleteFunc(added, func(r *rawRow) bool { return r.at > end })
	file := slices.Clone(added)
	for i, r := range s.train[:100] {
		if l.keyed() && r.at <= end {
			file = append(file, r)
			if i%5 == 0 {
				r.label, r.waits = r.label == false, true
			}
		}
	}
	l.importExport(s, store.Train, file)
	s.train = append(s.train, added...)
	if !l.keyed() {
		return true
	}
	l.settle()
	l.rng.Shuffle(len(file), func(i, j int) { file[i], file[j] = file[j], file[i] })
	file = file[:len(file)/2]
	added, _ = l.drawRows(20, s.growth, false)
	before := len(matureRows(file))
	got := l.importExport(s, store.Train, slices.Concat(file, added)).Matured
	s.train = append(s.train, added...)
	l.checkMatured(s, got, len(matureRows(file))-before)
	return true
}

// declareComplete has every owner declare that the outcomes are complete up to a past day.
func (l *life) declareComplete() bool {
	day := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -pick(l, 1, 1, 24))
	end := day.Add(24*time.Hour - time.Second)
	l.tell("   until %v", end)
	for _, s := range l.shops {
		var got struct{ Matured int }
		var err error
		if s.node == nil {
			err = json.Unmarshal([]byte(l.choir("data complete --config ./%s.yaml --table orders "+
				"--until %s -o json", s.name, day.Format(time.DateOnly))), &got)
		} else {
			got.Matured, err = l.storeOf(s).Complete(l.t.Context(), end)
		}
		l.must(err)
		l.checkMatured(s, got.Matured, reportLabels(s.rows(), end.Unix()))
	}
	return true
}

func (l *life) checkMatured(s *lifeShop, got, want int) {
	l.counts["labels matured"] += want
	if got != want {
		l.failf(ruleDelay, "%d rows matured at %s, want %d", got, s.name, want)
	}
}

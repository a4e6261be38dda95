package tryout

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

const linesSchema = `{name: s, unit: line, label: y, ignore: [shop], %s columns: [
	{name: order, group: true}, {name: at, kind: time}, {name: x, kind: numeric, max: 999},
	{name: y, kind: boolean}]}`

// Each order has four lines, which lie in two shops, and on two days if there are several.
func TestAGroupSharesItsSplitAndNode(t *testing.T) {
	t.Parallel()
	for _, days := range []int{0, 1} {
		for _, nodesBy := range []string{"", "shop"} {
			c := config(t, fmt.Sprintf(linesSchema, ""), "order,shop,at,x,y", 800, func(i int) string {
				return fmt.Sprintf("o%d,s%d,%s,1,%v", i/4, i%2, day(days*(i/8+i%4/2)), i/4%3 == 0)
			})
			c.NodesBy = nodesBy
			f, err := loadFleet(c)
			if err != nil {
				t.Fatal(err)
			}
			places, d := map[float64]string{}, f.data
			for _, n := range f.nodes {
				for split, rows := range map[string][]schemas.Row{"train": pick(d.TrainRows, n.train),
					"validation": pick(d.ValidationRows, n.validation), "test": pick(d.TestRows, n.test)} {
					if nodesBy == "" {
						split += " on " + n.name
					}
					for _, row := range rows {
						if other, known := places[row[0]]; known && other != split {
							t.Fatalf("an order is in %s and in %s", other, split)
						}
						places[row[0]] = split
					}
				}
			}
			if len(d.TestRows) != 160 || f.testSplit.Newest != (days > 0) {
				t.Errorf("%d test rows, %+v", len(d.TestRows), f.testSplit)
			}
		}
	}
}

// Repeating every row nine times adds no information, and must not narrow the interval.
func TestIntervalsCountGroups(t *testing.T) {
	t.Parallel()
	gain := func(orders, lines int) *Gain {
		f, err := loadFleet(chain(t, fmt.Sprintf(linesSchema, ""), "order,at,x,y",
			[]int{orders * lines, orders * lines}, func(_, i int) string {
				return fmt.Sprintf("o%d,%s,1,%v", i/lines, day(0), i/lines%2 == 0)
			}))
		if err != nil {
			t.Fatal(err)
		}
		s := scorer{scorecard.Scorer{Task: task.ByKind(schemas.Boolean)}, f.data}
		var guesses, constants []scorecard.Scores
		for _, n := range f.evaluated {
			var logits, y []float32
			for _, r := range n.testRecords {
				logits = append(logits, rand.New(rand.NewPCG(uint64(r.group), 1)).Float32())
				y = append(y, r.row.Label(f.data.Schema))
			}
			zero := make([]float32, len(y))
			guesses = append(guesses,
				scorecard.Scores{Sums: s.Task.Measure(logits, y), Rows: eval.Placements(logits, y)})
			constants = append(constants,
				scorecard.Scores{Sums: s.Task.Measure(zero, y), Rows: eval.Placements(zero, y)})
		}
		return s.gain(f.evaluated, guesses, constants)
	}
	one, nine := gain(200, 1), gain(200, 9)
	if ratio := (*nine.High - *nine.Low) / (*one.High - *one.Low); ratio < .9 || ratio > 1.1 {
		t.Errorf("one line: %s; nine lines: %s", one.Interval(), nine.Interval())
	}
	if g := gain(10, 50); g.Low != nil {
		t.Errorf("four test orders have the interval %s", g.Interval())
	}
}

// The shops have one row per day. The second shop's file ends 50 days earlier, and the first shop's
// newest five rows have no label.
func TestYoungRowsAreLeftOut(t *testing.T) {
	t.Parallel()
	load := func(delay string) (*fleet, error) {
		return loadFleet(chain(t, fmt.Sprintf(linesSchema, "labelDelay: "+delay+","), "order,at,x,y",
			[]int{150, 100}, func(_, i int) string {
				label := fmt.Sprint(i%3 == 0)
				if i >= 145 {
					label = ""
				}
				return fmt.Sprintf("o%d,%s,1,%s", i, day(i-1000), label)
			}))
	}
	f, err := load("30d")
	if err != nil {
		t.Fatal(err)
	}
	rows := len(f.data.TrainRows) + len(f.data.ValidationRows) + len(f.data.TestRows)
	if f.immature != 25+30 || rows != 120+70 {
		t.Errorf("%d rows are used and %d left out", rows, f.immature)
	}
	if _, err := load("140d"); err == nil || !strings.Contains(err.Error(), "only 10 rows of 245") {
		t.Error(err)
	}
}

func TestALabelWithOneValueIsRefused(t *testing.T) {
	t.Parallel()
	for firstTrue, want := range map[int]string{100: "nothing to learn",
		80: "all 70 rows that are older than the label delay of 30d"} {
		_, err := loadFleet(config(t, fmt.Sprintf(linesSchema, "labelDelay: 30d,"), "order,at,x,y", 100,
			func(i int) string { return fmt.Sprintf("o%d,%s,1,%v", i, day(i-1000), i >= firstTrue) }))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

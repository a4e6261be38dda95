package replay

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

const ordersSchema = `{name: s, unit: row, label: status, labelDelay: 2d, grow: true, columns: [
  {name: at, kind: time}, {name: order, group: true}, {name: x, kind: numeric, max: 1},
  {name: status, oneOf: [returned]}]}`

// readOrders reads 60 orders of two lines on each of the first nine days of 1999.
func readOrders(t *testing.T) *File {
	text := "at,order,x,status\n"
	for i := range 9 * 120 {
		order := i / 2
		text += fmt.Sprintf("1999-01-%02d,o%d,%d,%s\n", 1+i/120, order, order%2,
			[]string{"kept", "returned"}[order%2])
	}
	schema, _ := readJob(t, ordersSchema, "")
	f, err := Read(Source{Name: "orders.csv", File: strings.NewReader(text), Schema: schema, Nodes: 2})
	must(t, err)
	return f
}

func TestRowsArriveAfterTheirLabelDelay(t *testing.T) {
	f, nodeOf := readOrders(t), map[string]int{}
	if len(f.periods) != 7 || f.first != 4 {
		t.Errorf("%d periods, scored from %d", len(f.periods), f.first)
	}
	for i, p := range f.periods {
		arrived := 0
		for node := range f.nodes {
			for _, r := range p.arriving(node) {
				arrived++
				if !strings.HasPrefix(r[0], f.periods[i-2].Name) {
					t.Fatalf("a row of %s arrives on %s", r[0], p.Name)
				}
				if other, known := nodeOf[r[1]]; known && other != node {
					t.Fatalf("order %s is on two nodes", r[1])
				}
				nodeOf[r[1]] = node
			}
		}
		if i >= 2 && arrived != 120 {
			t.Errorf("%d rows arrive on %s", arrived, p.Name)
		}
	}
}

func TestReplayWithALabelDelay(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(26 * 366 * Day)
		_, job := readJob(t, ordersSchema, "rounds: 5")
		var periods []*Period
		_, err := Run(testseed.Context(t), readOrders(t),
			Config{Job: job, Progress: func(p *Period) { periods = append(periods, p) }})
		must(t, err)
		if len(periods) != 3 || periods[0].Activity.Runs == 0 {
			t.Errorf("%d periods; the first is %+v", len(periods), periods[0])
		}
	})
}

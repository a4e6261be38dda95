package store

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

// The tests' exports arrive at eventNow, which is noon of this day.
const today = "2026-03-02"

// equalSales returns an export of sales with the price 3. Each is given as its time and label.
func equalSales(sales ...string) string {
	text := "id,at,price,paid\n"
	for n, sale := range sales {
		at, paid, _ := strings.Cut(sale, ",")
		text += fmt.Sprintf("%d,%s,3,%s\n", n, at, paid)
	}
	return text
}

// equalPrediction is a prediction for the price 3.
type equalPrediction struct {
	at          float64 // its input, or NaN
	afterExport time.Duration
}

func (p equalPrediction) send(e *eventTable, id int, paid float64, replace bool) (Taken, error) {
	return e.AddOutcomes([]Outcome{{ID: fmt.Sprint("p", id), Rows: []schemas.Row{{p.at, 3, paid}},
		Predicted: eventNow.Add(p.afterExport).Unix()}}, replace, eventNow.Add(2*time.Hour))
}

func todayAt(d time.Duration) float64 {
	return float64(eventNow.Truncate(24 * time.Hour).Add(d).Unix())
}

func salesWithDelay(t *testing.T, delay string) *eventTable {
	schema := *timedSales(t, false).Schema()
	schema.LabelDelay = delay
	return newEventTable(t, &schema)
}

func TestFeedbackAfterAnExportIsStoredWhateverItsOutcome(t *testing.T) {
	for _, delay := range []string{"", "30d"} {
		for _, sold := range []string{today, today + " 11:58"} {
			e := salesWithDelay(t, delay)
			e.file(equalSales(sold + ",false"))
			all := []string{sold + ",false"}
			for id := range 4 {
				taken, err := equalPrediction{math.NaN(), 0}.send(e, id, float64(id%2), id >= 2)
				if err != nil || len(taken.Added[0]) != 1 || taken.Corrected != 0 {
					t.Fatalf("delay %q, sold %s, feedback %d: %+v, %v", delay, sold, id, taken, err)
				}
				all = append(all, fmt.Sprint(sold, ",", id%2 == 1))
			}
			e.wantAdded(0, "", equalSales(all...))
		}
	}
}

// Predictions of the same second would share a key, and so overwrite each other's labels.
func TestAGuessedTimeNeverBecomesAKey(t *testing.T) {
	for _, delay := range []string{"", "30d"} {
		schema := nodetest.ParseSchema(t, `{"name":"t","unit":"row","label":"paid","ignore":["id"],
			"columns":[{"name":"at","kind":"time","key":true},
			{"name":"price","kind":"numeric","max":9},{"name":"paid","kind":"boolean"}]}`)
		schema.LabelDelay = delay
		e := newEventTable(t, schema)
		e.file(equalSales(today + " 09:00,false"))
		_, err := equalPrediction{math.NaN(), 0}.send(e, 0, 1, true)
		if err == nil || !strings.Contains(err.Error(), "include the input at") {
			t.Errorf("delay %q, without a time: %v", delay, err)
		}
		taken, err := equalPrediction{todayAt(12 * time.Hour), 0}.send(e, 1, 1, false)
		if err != nil || len(taken.Added[0]) != 1 {
			t.Errorf("delay %q, with a time: %+v, %v", delay, taken, err)
		}
	}
}

func TestAnExportedSaleServesOnePrediction(t *testing.T) {
	for _, at := range []float64{math.NaN(), todayAt(0)} {
		for _, delay := range []string{"", "30d"} {
			e := salesWithDelay(t, delay)
			e.file(equalSales(today+",false", today+",false"))
			for _, step := range []struct {
				id               int
				paid             float64
				replace          bool
				added, corrected int
			}{
				{id: 1},
				{id: 1}, // a retry takes no second sale
				{id: 2, paid: 1, replace: true, corrected: 1},
				{id: 3, added: 1},
				{id: 4, paid: 1, added: 1},
				{id: 1, paid: 1, replace: true, corrected: 1},
				{id: 2, paid: 1, replace: true},
			} {
				taken, err := equalPrediction{at, -time.Hour}.send(e, step.id, step.paid, step.replace)
				if err != nil || len(taken.Added[0]) != step.added || taken.Corrected != step.corrected {
					t.Fatalf("time %v, delay %q, step %+v: %+v, %v", at, delay, step, taken, err)
				}
				e.restart()
			}
			yes := today + ",true"
			e.wantAdded(0, "", equalSales(yes, yes, yes, today+",false"))
		}
	}
}

func TestEqualSalesTakeTheirOutcomesInAnyOrder(t *testing.T) {
	p := equalPrediction{math.NaN(), -time.Hour}
	e := timedSales(t, false)
	e.file(equalSales(today+" 11:01,false", today+" 11:02,true", today+" 11:03,false"))
	_, err := p.send(e, 1, 1, true)
	nodetest.WantError(t, err, "include a key")
	if taken, err := p.send(e, 1, 1, false); err != nil || len(taken.Added[0]) > 0 {
		t.Errorf("the outcome of the second sale: %+v, %v", taken, err)
	}
	if _, err := p.send(e, 2, 1, false); !errors.Is(err, ErrAnswered) {
		t.Errorf("an outcome that no other sale has: %v", err)
	}
}

func TestFeedbackForADoubtfulSaleIsRefusedWhateverItsOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		sold string
		equalPrediction
	}{
		"the day before":         {"2026-03-01", equalPrediction{math.NaN(), -time.Hour}},
		"hours before":           {today + " 08:00", equalPrediction{math.NaN(), -time.Hour}},
		"exported earlier today": {today, equalPrediction{todayAt(0), time.Hour}},
		"exported a minute ago":  {today + " 11:58", equalPrediction{todayAt(12 * time.Hour), time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			e := timedSales(t, false)
			e.file(equalSales(c.sold + ",false"))
			for id := range 4 {
				_, err := c.send(e, id, float64(id%2), id >= 2)
				nodetest.WantError(t, err, "may belong to another prediction", "include a key")
			}
		})
	}
}

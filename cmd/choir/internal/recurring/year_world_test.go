package recurring

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"choir.example/cmd/choir/internal/workflow/replay"
)

// Three shops and two small kiosks sell trips and predict the fare. Day 0 is a Monday. The shops
// are off at weekends. The kiosks give a discount that no column records.
const (
	daysInYear = 365
	firstDays  = 14 // days of data for the first model

	feedbackFrom, feedbackTo = 56, 91 // no node imports anything
	newPrices                = 63     // fares fall by 6, and by 8 for vans
	longTrips                = 126    // up to 40 km instead of 10
	buses                    = 182    // new categories: buses and bikes
	busesInJob               = 189    // job update
	badLine                  = 239    // the coordinators' connection delays all updates for a night
	cents                    = 280    // a shop's new till exports fares in cents
	sale                     = 357    // fares fall by 6 again, but not at one shop

	shops, centsShop, dearShop = 3, 2, 0
	discount                   = 3 // for comparison, the noise of a fare is 1
)

var yearNodes = []string{"shop-a", "shop-b", "shop-c", "kiosk-a", "kiosk-b"}

// yearSchema returns a schema whose ranges allow long trips and fares in cents. Prediction errors
// are therefore tiny compared with the label's range.
func yearSchema(vehicles string) string {
	return `name: trips
unit: trip
label: fare
grow: true
columns:
  - {name: trip, key: true}
  - {name: km, kind: numeric, max: 100}
  - {name: vehicle, kind: category, categories: [` + vehicles + `]}
  - {name: fare, kind: numeric, max: 20000, required: true}
`
}

func isWeekend(day int) bool { return day%7 >= 5 }

type trip struct {
	id, vehicle string
	day, node   int
	km, fare    float64
	loss        float64 // loss of the served prediction
}

// tripsOf returns a day's trips by node.
func tripsOf(day int, rng *rand.Rand) [][]trip {
	all := make([][]trip, len(yearNodes))
	for node := range all {
		weekday, weekend := 40, 0
		if node >= shops {
			weekday, weekend = 4, 1
		}
		n := weekday
		if isWeekend(day) {
			n = weekend
		}
		for i := range n {
			t := trip{id: fmt.Sprint(day, "-", node, "-", i), day: day, node: node}
			t.draw(rng)
			all[node] = append(all[node], t)
		}
	}
	return all
}

func (t *trip) draw(rng *rand.Rand) {
	longest, rates := 10., map[string]float64{"car": 1, "van": 2, "bus": 2.5, "bike": .5}
	if t.day >= longTrips {
		longest = 40
	}
	t.km, t.vehicle = 1+rng.Float64()*(longest-1), []string{"car", "van"}[rng.IntN(2)]
	if t.day >= buses && rng.IntN(5) == 0 {
		t.vehicle = []string{"bus", "bike"}[rng.IntN(2)]
	}
	t.fare = 22 + rates[t.vehicle]*t.km + rng.NormFloat64()
	if t.day >= newPrices {
		t.fare -= map[string]float64{"car": 6, "van": 8}[t.vehicle]
	}
	if t.day >= sale && t.node != dearShop {
		t.fare -= 6
	}
	if t.node >= shops {
		t.fare -= discount
	}
}

func isNew(t trip) bool { return t.vehicle == "bus" || t.vehicle == "bike" }

// rowsOf converts trips to rows, multiplying fares by unit: 1 for euros, 100 for cents.
func rowsOf(trips []trip, unit float64) (rows []replay.Row) {
	for _, t := range trips {
		rows = append(rows, replay.Row{t.id, strconv.FormatFloat(t.km, 'f', 2, 64), t.vehicle,
			strconv.FormatFloat(t.fare*unit, 'f', 2, 64)})
	}
	return rows
}

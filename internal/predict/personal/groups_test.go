package personal

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// orders generates orders of eight lines. The lines share two inputs and a label that is pure
// noise. As a release, it predicts 0, which is the best possible answer.
type orders struct {
	rng     *rand.Rand
	release *model.Model
}

const linesPerOrder = 8

func newOrders(t *testing.T, label string) *orders {
	schema, err := schemas.ParseSchema([]byte(`{"name": "t", "unit": "row", "label": "y", "columns": [
		{"name": "order", "kind": "key", "group": true},
		{"name": "total", "kind": "numeric", "max": 1}, {"name": "km", "kind": "numeric", "max": 1},
		{"name": "price", "kind": "numeric", "max": 1},
		{"name": "y", "required": true, ` + label + `}]}`))
	must(t, err)
	spec := model.Spec{Input: []int{schema.Features()}, Loss: "squared",
		Layers: []model.LayerSpec{{Kind: "dense", Units: 1}}}
	network, err := spec.Compile()
	must(t, err)
	o := &orders{rand.New(rand.NewPCG(1, 0)), &model.Model{Network: network, Schema: schema}}
	o.release.Statistics, err = schemas.NewStatistics(schema, schemas.Collect(schema, o.rows(2000)))
	must(t, err)
	return o
}

func (o *orders) Predict(_, outputs []float32) { clear(outputs) }

// rows returns the lines of n orders, shuffled.
func (o *orders) rows(n int) (rows []schemas.Row) {
	r := o.rng
	for range n {
		line := schemas.Row{float64(r.Uint32()), float64(r.Uint32()), r.Float64(), r.Float64(), 0,
			float64(r.IntN(2))}
		for range linesPerOrder {
			line[4] = r.Float64()
			rows = append(rows, slices.Clone(line))
		}
	}
	r.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	return rows
}

// If its folds split orders, the model memorises them, and loses 5 to 9 % on new orders.
func TestRandomLabelsOfOrdersGiveNoGain(t *testing.T) {
	tier.Long.Require(t)
	for _, kind := range []string{yesOrNo, number} {
		o := newOrders(t, kind)
		w := world{release: o.release, label: labelOf(o.release)}
		loss := func(rows []schemas.Row, adjust func([]schemas.Row, []float32)) (sum float64) {
			out, y := Predict(o.release, o, rows, adjust)
			for i := range y {
				sum += w.label.loss(w.label.predictionFor(out[i:i+1], y[i]), y[i])
			}
			return sum
		}
		const nodes = 10
		var step, measured, served float64
		for range nodes {
			validation, fresh := o.rows(25), o.rows(500)
			m, err := Adapt(t.Context(), o.release, o, o.rows(100), validation)
			must(t, err)
			step += float64(m.Served.Step) / nodes
			measured += loss(validation, m.AdjustCrossValidated) / loss(validation, nil) / nodes
			served += loss(fresh, m.Adjust) / loss(fresh, nil) / nodes
		}
		t.Logf("%s: step %.2f; relative loss %.3f measured, %.3f served", kind, step, measured, served)
		if step > .3 || measured < .99 || served > 1.03 {
			t.Fail()
		}
	}
}

func TestAGroupHasOneFold(t *testing.T) {
	o := newOrders(t, yesOrNo)
	g, foldOf := GroupsOf(o.release.Schema), map[float64]int{}
	var sizes, ungrouped [2]int
	for _, row := range o.rows(200) {
		fold := g.Fold(row)
		if before, ok := foldOf[row[0]]; ok && before != fold {
			t.Fatalf("order %v is in both folds", row[0])
		}
		foldOf[row[0]] = fold
		sizes[fold]++
		row[0], row[1] = math.NaN(), math.NaN()
		ungrouped[g.Fold(row)]++
	}
	if min(sizes[0], sizes[1], ungrouped[0], ungrouped[1]) < 600 {
		t.Errorf("folds of %v rows, and %v without order numbers", sizes, ungrouped)
	}
}

func TestAGroupIsOneObservation(t *testing.T) {
	m := &Model{Label: label{Kind: schemas.Numeric}}
	for lines, want := range map[int]bool{1: true, 50: false} {
		rows := make([]heldOut, 200)
		for i := range rows {
			// Predicting 1 instead of 0 is worse for the first three quarters of the rows.
			rows[i] = heldOut{group: uint32(i / lines), y: float32(i / 150)}
		}
		worse := m.isWorse(rows, func(*heldOut) float32 { return 1 },
			func(*heldOut) float32 { return 0 }, overruleZScore)
		c := intervalGoal{.8, -9, 9, false}.calibrate(rows, blend{}.prediction())
		if worse != want || (c.Scale > 0) != want {
			t.Errorf("groups of %d rows: significant %v, calibration %+v", lines, worse, c)
		}
	}
}

func TestFoldsAndCalibrationCountDays(t *testing.T) {
	g, sizes := Groups{Periods: schemas.Periods{Days: 1}}, [2]int{}
	alike, mixed := make([]heldOut, 240), make([]heldOut, 240)
	for i := range alike {
		row := schemas.Row{float64(1583020800 + i/20*5*86400 + i)} // 20 rows on every fifth day
		sizes[g.Fold(row)]++
		alike[i] = heldOut{group: g.hash(row), y: float32(i), offsets: [2]float32{-1, 1}}
		mixed[i] = alike[i]
		mixed[i].y = float32(i%20*12 + i/20)
	}
	// A scale of 192 covers 80 %. Twelve days of similar rows justify only a part of that correction.
	goal := intervalGoal{.8, -999, 999, true}
	few := goal.calibrate(alike, blend{}.prediction())
	many := goal.calibrate(mixed, blend{}.prediction())
	if sizes[0] != 120 || countGroups(alike) != 12 || int(many.Scale) != 192 || few.Scale < 160 ||
		few.Scale > 175 {
		t.Errorf("folds %v, %d days, scales %v and %v", sizes, countGroups(alike), few, many)
	}
}

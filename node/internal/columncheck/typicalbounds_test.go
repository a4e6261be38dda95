package columncheck

import (
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
)

// chain is a group of shops whose job computes statistics from only the current day's rows.
type chain struct {
	r       *rand.Rand
	world   world
	schema  *schemas.Schema
	watches []*Watch
	rows    [][]schemas.Row
	forgets bool // the shops restart after sending their sums, before the statistics arrive
}

func newChain(t *testing.T, c source, inputs string) *chain {
	label := c
	label.Name = "y"
	ch := &chain{r: rand.New(rand.NewPCG(7, 7)), world: world{c, label},
		rows: make([][]schemas.Row, 3)}
	ch.schema = ch.world.schema(inputs)
	box := fedtest.Box(t, t.TempDir())
	for range ch.rows {
		ch.watches = append(ch.watches, Open(t.TempDir(), box, nil, nil, slog.New(slog.DiscardHandler)))
	}
	return ch
}

// day simulates one day and returns the shops that are then flagged as outliers, once for the input
// and once for the label.
func (ch *chain) day(shops ...shop) (outlier []int) {
	job := Job{Name: "daily", Model: "m", Schema: ch.schema}
	var all []schemas.Row
	for i, s := range shops {
		own := ch.world.rows(ch.r, s.rows)
		for _, row := range own {
			row[0], row[1] = row[0]*s.factor, row[1]*s.factor
		}
		if !ch.forgets {
			ch.watches[i].RecordSums(job.Name, schemas.Collect(ch.schema, own))
		}
		all, ch.rows[i] = append(all, own...), append(ch.rows[i], own...)
	}
	stats := statisticsOf(ch.schema, all)
	for i, w := range ch.watches {
		w.follow(job, stats)
		for k, column := range ch.schema.Columns {
			a := validate.UnitCheck{Typical: w.latest()[0].Usual[column.Name].TypicalRange}
			for _, row := range ch.rows[i] {
				a.Number(row[k])
			}
			if a.Check("") != nil {
				outlier = append(outlier, i)
			}
		}
	}
	return outlier
}

func TestNewStatisticsKeepTheOddShopNamed(t *testing.T) {
	tier.Long.Require(t)
	tail := number("tail", 0, 1e7, logNormal(40, .7))
	tail.LongTail = true
	for _, c := range []source{tail, number("narrow", 0, 2e4, uniform(8, 80))} {
		for _, inputs := range []string{schemas.InputsStandard, schemas.InputsBins} {
			for _, unit := range []float64{100, .01} {
				ch, sound := newChain(t, c, inputs), shop{100, 1}
				want := func(what string, got []int, want ...int) {
					if !slices.Equal(got, want) {
						t.Errorf("%s, %s, times %v, %s: shops %v, want %v", c.Name, inputs, unit, what,
							got, want)
					}
				}
				want("at first", ch.day(sound, sound, shop{2000, 1}))
				want("a third", ch.day(sound, sound, shop{100, unit}), 2, 2)
				want("a half", ch.day(sound, sound, shop{200, unit}), 2, 2)
				want("most rows", ch.day(sound, sound, shop{800, unit}), 2, 2)
				ch.forgets = true
				want("after a restart", ch.day(sound, sound, shop{200, unit}), 2, 2)
				ch.forgets, ch.rows[2] = false, ch.rows[2][:2000]
				want("corrected", ch.day(sound, sound, sound))
				want("another shop", ch.day(shop{100, unit}, sound, sound), 0, 0)
				changed := shop{100, unit}
				for range 2 {
					want("all shops", ch.day(changed, changed, changed))
				}

				got := newChain(t, c, inputs).day(sound, sound, shop{200, unit})
				want("a half from the start", slices.DeleteFunc(got, func(i int) bool { return i == 2 }))
			}
		}
	}
}

func TestStoredBoundsKeepTheirKeys(t *testing.T) {
	const stored = `{"Least":20,"Most":50,"Floor":30,"Ceiling":40}` // the format of version 4
	var b typicalBounds
	if err := json.Unmarshal([]byte(stored), &b); err != nil {
		t.Fatal(err)
	}
	if b.Min != 20 || b.Max != 50 || b.Floor != 30 || b.Ceiling != 40 {
		t.Errorf("%s reads as %+v", stored, b)
	}
}

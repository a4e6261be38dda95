package modelcompress

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

const (
	itemColumn = "{name: item, kind: id, min: 1, max: 40, required: true}"
	gathering  = "{name: who, kind: id, hashed: true, owner: true, required: true}, " +
		"{name: at, kind: time, required: true}, " +
		"{name: history, kind: sequence, length: 2, max: 40, of: item, by: who}, "
)

func itemSchema(t *testing.T, label, columns string) *schemas.Schema {
	return parseSchema(t, "{name: s, unit: row, label: "+label+", columns: ["+columns+"]}")
}

// walks returns shuffled purchases of customers who move through the catalogue in fixed steps, both
// as events and with histories. The teacher ranks the correct item first and another item second.
func walks(step int) (events, written, best []string) {
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(600) {
		who, k := i/15, i%15
		item := func(k int) int { return (who+(k+40)*step)%40 + 1 }
		events = append(events, fmt.Sprintf("c%d,%d,%d", who, 1700000000+k, item(k)))
		written = append(written, fmt.Sprintf("%d,%d", item(k-1), item(k)))
		best = append(best, fmt.Sprintf("%d,%d,3,0.5", item(k), item(k)%40+1))
	}
	return slices.Insert(events, 0, "who,at,item"), slices.Insert(written, 0, "history,item"), best
}

func teaching(t *testing.T, s *schemas.Schema, rows, outputs []string) Config {
	cfg := recordedConfig(t, s, rows, outputs)
	cfg.Student.Epochs = 8
	return cfg
}

func TestStudentLearnsBestItems(t *testing.T) {
	events, written, best := walks(3)
	for name, c := range map[string]Config{
		"gathered": teaching(t, itemSchema(t, "item", gathering+itemColumn), events, best),
		"written": teaching(t, itemSchema(t, "item",
			"{name: history, kind: sequence, length: 2, max: 40}, "+itemColumn), written, best),
	} {
		r, o, err := run(t, c)
		if err != nil {
			t.Fatal(name, err)
		}
		// A customer's first item, one row in 15, is unpredictable. Guessing scores about 0.12.
		teacher, student := metric(r.Variants[0], "ndcg@10"), metric(r.Variants[1], "ndcg@10")
		if teacher != 1 || student < .88 || strings.Contains(o.notes, "repeat") {
			t.Errorf("%s: teacher %v, student %v; %s", name, teacher, student, o.notes)
		}
	}
}

func TestStudentOffersRepeatsIfRowsAndTeacherDo(t *testing.T) {
	events, _, best := walks(20)
	c := teaching(t, itemSchema(t, "item", gathering+itemColumn), events, best)
	_, o, err := run(t, c)
	if err != nil {
		t.Fatal(err)
	}
	m := o.saved[model.VariantStudentInt8]
	if !m.Network.Repeats() || !strings.Contains(o.notes, "repeat") {
		t.Errorf("no repeats: %s", o.notes)
	}
}

func TestUselessBestItemsAreRefused(t *testing.T) {
	events, _, best := walks(3)
	schema := itemSchema(t, "item", gathering+itemColumn)
	strangers := slices.Clone(events)
	for i := range strangers[1:] {
		strangers[i+1] = fmt.Sprint("n", i, strangers[i+1])
	}
	logits := teaching(t, schema, events, best)
	logits.Recorded.Scores = Probabilities
	for want, c := range map[string]Config{
		"no better than chance": teaching(t, schema, events, slices.Concat(best[1:], best[:1])),
		"has a history":         teaching(t, schema, strangers, best),
		"sum to more than 1": teaching(t, schema, events, slices.Repeat([]string{"1,2,.9,.8"},
			600)),
		"outside the range 0 to 1": logits,
	} {
		if _, _, err := run(t, c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// --student none cannot be combined with --teacher-outputs, so the hint must not suggest it.
func TestAWeakStudentOfOutputsIsToldToLearnMore(t *testing.T) {
	rows, outputs := []string{"x,y"}, []string{}
	for i := range 100 { // x is uninformative
		rows, outputs = append(rows, fmt.Sprint("1,", i%2 == 0)), append(outputs, fmt.Sprint(1-i%2))
	}
	c := teaching(t, itemSchema(t, "y", "{name: x, kind: numeric, max: 2}, {name: y, kind: boolean}"),
		rows, outputs)
	c.Student.Epochs = 1
	r, _, err := run(t, c)
	if err != nil || !strings.HasPrefix(r.Variants[1].Hint,
		"record the teacher's predictions for more rows") {
		t.Errorf("%+v, %v", r, err)
	}
}

package modelcompress

import (
	"fmt"
	"math"
	"slices"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/variants"
	"choir.example/internal/usererr"
)

// These constants set how long a recommender's student model trains. It sees about itemExamplesSeen
// examples in total, but always trains for at least minItemEpochs epochs.
const itemExamplesSeen, minItemEpochs = 1_000_000, 3

// fromRankings plans the student variants from a recommender's recorded rankings.
func (b planner) fromRankings(s *schemas.Schema, rows []schemas.Row) (*Plan, error) {
	best, err := b.Recorded.itemTargets(b.Name)
	if err != nil {
		return nil, err
	}
	split, labelled, err := holdOut(s, rows)
	if err != nil {
		return nil, err
	}
	e := interactions{label: s.LabelPlace(), rows: rows, owned: ownedItems(s, rows), best: best}
	if err := e.check(b.Name, s); err != nil {
		return nil, err
	}
	repeats := e.allowsRepeats()
	if repeats {
		b.note("note: the student will recommend items that a customer already has, because the " +
			"teacher recommends such items and they are common in the data; to prevent this, give " +
			"repeated items the score -inf in the teacher's outputs")
	}
	for i, row := range rows {
		if math.IsNaN(row[e.label]) {
			row[e.label] = float64(best[i].Items[0])
		}
	}
	n := len(split.Train)
	epochs := max(min(itemExamplesSeen/n, defaultEpochs), minItemEpochs,
		min(minExamplesSeen/n, maxDefaultEpochs))
	p, err := b.studentPlan(s, pick(rows, split.Train), epochs, repeats)
	if err != nil {
		return nil, err
	}
	p.eval = evaluator{rows: pick(rows, split.Gate), labelled: labelled,
		owned: pick(e.owned, split.Gate)}
	p.maker.TeacherItems = pick(best, split.Train)
	p.recorded = denseLogits(pick(best, split.Gate), s.Classes())
	return p, nil
}

// itemTargets converts the scores of each ranking to probabilities, in place.
func (r *Recorded) itemTargets(name string) ([]variants.TopItems, error) {
	all := r.Rankings
	outside := slices.IndexFunc(all, func(r matrixfile.Ranking) bool {
		return r.Scores[0] > 1 || r.Scores[len(r.Scores)-1] < 0
	})
	above := slices.IndexFunc(all, func(r matrixfile.Ranking) bool { return sum(r.Scores) > 1.02 })
	switch {
	case r.Scores == Probabilities && outside >= 0:
		return nil, usererr.WithHint(
			fmt.Errorf("%s: row %d has a score outside the range 0 to 1", name, outside+1),
			"write probabilities, or use --teacher-gives logits")
	case r.Scores == "" && outside < 0 && above >= 0:
		return nil, usererr.WithHint(fmt.Errorf("%s: all scores are between 0 and 1, but the scores in "+
			"row %d sum to more than 1", name, above+1),
			"specify --teacher-gives probabilities or --teacher-gives logits")
	}
	best := make([]variants.TopItems, len(all))
	for i, ranking := range all {
		normaliseScores(ranking.Scores, r.Scores == Logits || outside >= 0)
		best[i] = variants.TopItems{Items: ranking.Items, Probabilities: ranking.Scores}
	}
	return best, nil
}

// normaliseScores turns descending scores into probabilities that sum to 1.
func normaliseScores(scores []float32, logits bool) {
	top := scores[0]
	for k, z := range scores {
		if logits {
			scores[k] = float32(math.Exp(float64(z) - float64(top)))
		} else if top == 0 {
			scores[k] = 1
		}
	}
	all := sum(scores)
	for k := range scores {
		scores[k] /= all
	}
}

func sum(all []float32) (total float32) {
	for _, x := range all {
		total += x
	}
	return total
}

// denseLogits returns a logit for each row and item id. Items that the teacher did not rank get the
// lowest logit.
func denseLogits(best []variants.TopItems, ids int) []float32 {
	logits := slices.Repeat([]float32{float32(math.Log(minProbability))}, len(best)*ids)
	for i, b := range best {
		for k, id := range b.Items {
			logits[i*ids+int(id)] = float32(math.Log(float64(b.Probabilities[k]) + 2*minProbability))
		}
	}
	return logits
}

// ownedItems returns, for each row, the items that the customer already had before that row. It
// derives them from the customer's other rows, or else from the row's history column.
func ownedItems(s *schemas.Schema, rows []schemas.Row) [][]int32 {
	if owned := schemas.NewHoldings(s, rows).Before(rows); owned != nil {
		return owned
	}
	history := slices.IndexFunc(s.Columns, func(c schemas.Column) bool {
		return c.Kind == schemas.Sequence && c.Of == "" && c.Max == s.LabelColumn().Max
	})
	from, to := s.Place(s.Columns[history].Name)
	owned := make([][]int32, len(rows))
	for i, row := range rows {
		for _, id := range row[from:to] {
			if id > 0 {
				owned[i] = append(owned[i], int32(id))
			}
		}
	}
	return owned
}

// interactions holds the data from which a recommender is distilled: the rows and, for each row,
// the customer's earlier items and the teacher's top-ranked items.
type interactions struct {
	label int // index of the label in a row; the label may be NaN
	rows  []schemas.Row
	owned [][]int32
	best  []variants.TopItems
}

// check returns an error if the rows and the teacher's rankings are useless for training a student
// model.
func (e interactions) check(name string, s *schemas.Schema) error {
	switch {
	case !slices.ContainsFunc(e.owned, func(items []int32) bool { return len(items) > 0 }):
		return usererr.WithHint(fmt.Errorf("none of the rows with predictions in %s has a history", name),
			"provide several rows per customer, with one item per row; alternatively, put each history in "+
				"a sequence column, and omit that column's \"of\" and \"by\" settings in the schema")
	case !e.aligned(s.Classes()):
		return usererr.WithHint(
			fmt.Errorf("%s: the recommended items match the labels no better than chance", name),
			"check that: (1) the predictions are in row order; (2) the items have the same ids as the "+
				"label; (3) each row is predicted from the customer's earlier items only")
	}
	return nil
}

// aligned reports whether the teacher's recorded rankings appear to be in the same order as the
// rows. If they are, each ranking tends to give more probability to its own row's label than to the
// labels of other rows. The test requires this difference to exceed three standard errors.
//
// The test is skipped, and the result is true, if there are too few labels or if all rankings start
// with the same item.
func (e interactions) aligned(ids int) bool {
	const minLabels = 500
	counts, n, varies := make([]float64, ids), 0.0, false
	for _, row := range e.rows {
		if !math.IsNaN(row[e.label]) {
			counts[int(row[e.label])]++
			n++
		}
	}
	var excess, variance float64
	for i, row := range e.rows {
		if math.IsNaN(row[e.label]) {
			continue
		}
		var mean, square float64
		for k, id := range e.best[i].Items {
			p := float64(e.best[i].Probabilities[k])
			mean, square = mean+p*counts[id]/n, square+p*p*counts[id]/n
			excess += p * indicator(float64(id) == row[e.label])
		}
		excess, variance = excess-mean, variance+square-mean*mean
		varies = varies || e.best[i].Items[0] != e.best[0].Items[0]
	}
	return n < minLabels || !varies || excess > 3*math.Sqrt(max(variance, 0))
}

// allowsRepeats reports whether the student should recommend items that a customer already has. It
// returns true if more than a tenth of the labels are repeat purchases, and the teacher recommended
// at least one of those purchases.
func (e interactions) allowsRepeats() bool {
	labels, repeated, offered := 0, 0, false
	for i, row := range e.rows {
		if math.IsNaN(row[e.label]) {
			continue
		}
		labels++
		if id := int32(row[e.label]); slices.Contains(e.owned[i], id) {
			at := slices.Index(e.best[i].Items, id)
			repeated++
			offered = offered || at >= 0 && e.best[i].Probabilities[at] > minProbability
		}
	}
	return 10*repeated > labels && offered
}

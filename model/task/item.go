package task

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/kernel"
)

// nextItemTask is the task of a label of kind id: which item comes next for somebody with a
// history. A model has a score for each id up to the largest. Ranks and answers leave out the items
// that the owner has, unless the model offers repeats.
type nextItemTask struct {
	label    *schemas.Column // nil if only sums are judged
	from, to int             // where the history lies among the features
	k        int             // items in an answer
	repeats  bool            // whether items that the owner has are offered again
}

// defaultTopK is how many items an answer usually has, and the lowest rank that counts.
const defaultTopK = 10

// ndcgDiscounts are 1/log2(1+rank) in millionths, for each rank from 1.
var ndcgDiscounts = [defaultTopK]int64{1_000_000, 630_930, 500_000, 430_677, 386_853, 356_207,
	333_333, 315_465,
	301_030, 289_065}

// newNextItemTask returns the task of a schema whose label is an id, or says what its history
// lacks.
func newNextItemTask(s *schemas.Schema, _ *schemas.Statistics) (Task, error) {
	label, features := s.LabelColumn(), s.FeatureColumns()
	from := slices.IndexFunc(features, func(c schemas.Column) bool { return c.Of == label.Name })
	switch {
	case from < 0:
		return newNextItemTaskFromRows(label, features)
	case !slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time }):
		return nil, fmt.Errorf("label %s is predicted from the history %s, which needs an order; want a column of kind time",
			label.Name, features[from].Name)
	}
	for _, c := range s.Columns {
		switch by := c.Name == features[from].By; {
		case by && !c.Owner:
			return nil, fmt.Errorf("column %s says whose history it is, and must stay on the node; want owner: true", c.Name)
		case (by || c.Kind == schemas.Time) && !c.Required:
			return nil, fmt.Errorf("history %s needs column %s in every row; want required: true",
				features[from].Name, c.Name)
		}
	}
	return nextItemTask{label: label, from: from, to: from + features[from].Length, k: defaultTopK},
		nil
}

// newNextItemTaskFromRows returns the task of a schema whose rows hold their histories. The history
// is the one sequence with the label's max.
func newNextItemTaskFromRows(label *schemas.Column, features []schemas.Column) (Task, error) {
	isHistory := func(c schemas.Column) bool {
		return c.Kind == schemas.Sequence && c.Of == "" && c.Max == label.Max
	}
	from := slices.IndexFunc(features, isHistory)
	gathered := "a column of kind sequence, with of: " + label.Name +
		" and by: the column of its owner"
	switch {
	case label.Hashed || len(label.Categories) > 0:
		return nil, fmt.Errorf("label %s has names, and a written history only numbers; number the "+
			"items from 1, or add %s", label.Name, gathered)
	case from < 0:
		return nil, fmt.Errorf("label %s is an id, which models predict from a history; want %s, "+
			"or one with max: %v that each row writes out", label.Name, gathered, int(label.Max))
	case label.Min < 1:
		return nil, fmt.Errorf("label %s has ids from %v, and history %s from 1; number the items "+
			"from 1", label.Name, label.Min, features[from].Name)
	}
	to := from + features[from].Length
	if other := slices.IndexFunc(features[to:], isHistory); other >= 0 {
		return nil, fmt.Errorf("both %s and %s may be the history of label %s; give the one that is "+
			"not a larger max", features[from].Name, features[to+other].Name, label.Name)
	}
	return nextItemTask{label: label, from: from, to: to, k: defaultTopK}, nil
}

// WithItems returns a recommender's task whose answers have k items, and any other task as it is.
// k is a whole number in any type.
func WithItems(t Task, k any) (Task, error) {
	const maxItems = 100
	recommender, ok := t.(nextItemTask)
	if !ok || k == nil {
		return t, nil
	}
	if recommender.k, _ = strconv.Atoi(fmt.Sprint(k)); recommender.k < 1 || recommender.k > maxItems {
		return nil, fmt.Errorf("k is %.20q, want a number of items from 1 to %d", fmt.Sprint(k), maxItems)
	}
	return recommender, nil
}

// Measure counts the examples on each rank of the item that came next. Examples whose item is
// left out do not count.
func (nextItemTask) Measure(outputs, y []float32) (e model.Evaluation) {
	if len(y) == 0 {
		return e
	}
	items, ranks := len(outputs)/len(y), make([]int64, defaultTopK)
	shares := make([]float32, items)
	for i, next := range y {
		scores := outputs[i*items : (i+1)*items]
		target := scores[int(next)]
		if target == excludedScore {
			continue
		}
		e.Examples++
		e.Loss += int64(clampError(max(0, float64(kernel.Softmax(shares, scores)-target))) * errorGrid)
		rank := -1 // without the target itself
		for _, z := range scores {
			if !(z < target) { // also if one of them is no number
				rank++
			}
		}
		if rank < defaultTopK {
			ranks[rank]++
		}
	}
	if e.Examples > 0 {
		e.Correct, e.Sums = ranks[0], ranks
	}
	return e
}

// Check compares the ranks with the number of examples.
func (nextItemTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	switch {
	case len(e.Positives) > 0 || len(e.Negatives) > 0:
		return errors.New("histograms of scores, which a label of kind id does not have")
	case e.Correct == 0 && len(e.Sums) == 0: // a sum over nodes drops counts that are all 0
		return nil
	case len(e.Sums) != len(ndcgDiscounts):
		return fmt.Errorf("%d further sums, want one for each rank up to %d", len(e.Sums),
			len(ndcgDiscounts))
	case slices.Min(e.Sums) < 0 || slices.Max(e.Sums) > e.Examples || all(e.Sums) > e.Examples:
		return fmt.Errorf("ranks of more than %d examples, or below 0", e.Examples)
	case e.Sums[0] != e.Correct:
		return fmt.Errorf("%d examples on the first rank, and %d correct", e.Sums[0], e.Correct)
	}
	return nil
}

// Figures begins with NDCG@10.
func (nextItemTask) Figures() []Figure {
	return []Figure{
		{"ndcg@10", "NDCG@10", false, func(e *model.Evaluation) int64 {
			if len(e.Sums) > defaultTopK || e.Examples == 0 {
				return Unknown
			}
			return (sumDCG(e) + e.Examples/2) / e.Examples
		}},
		{"hr@10", "HR@10", false, func(e *model.Evaluation) int64 {
			return ratio(all(e.Sums), e.Examples)
		}}, loss}
}

// sumDCG is the sum of all gains in millionths.
func sumDCG(e *model.Evaluation) (sum int64) {
	for i, n := range e.Sums {
		sum += n * ndcgDiscounts[i]
	}
	return sum
}

// Score computes the same figures.
func (t nextItemTask) Score(outputs, y []float32) ([]Value, error) {
	return fromSums(t, outputs, y)
}

// Within compares NDCG@10.
func (nextItemTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	if reference.Examples == 0 || variant.Examples == 0 || len(reference.Sums) > defaultTopK ||
		len(variant.Sums) > defaultTopK {
		return false
	}
	// a/n - b/m ≤ ppm  ⇔  a·m - b·n ≤ ppm·n·m, where a and b are in millionths
	n, m := big.NewInt(reference.Examples), big.NewInt(variant.Examples)
	left := new(big.Int).Sub(new(big.Int).Mul(big.NewInt(sumDCG(reference)), m),
		new(big.Int).Mul(big.NewInt(sumDCG(variant)), n))
	right := new(big.Int).Mul(n, m)
	return left.Cmp(right.Mul(right, big.NewInt(ppm))) <= 0
}

// Answer returns the best items that are not left out, the best first, and their
// probabilities. If there are fewer, the last ones are empty.
func (t nextItemTask) Answer(_ model.Thresholds, outputs []float32) []Tensor {
	ids := int(t.label.Max) + 1
	width := min(t.k, ids-int(t.label.Min))
	n := len(outputs) / ids
	items := Tensor{Name: "items", Width: width, Texts: make([]string, n*width)}
	scores := Tensor{Name: "scores", Width: width, Numbers: make([]float64, n*width)}
	scratch := make([]float32, ids)
	for i := range n {
		row := outputs[i*ids : (i+1)*ids]
		best := topK(row, width)
		softmaxAt(scores.Numbers[i*width:], row, best, scratch)
		for k, id := range best {
			items.Texts[i*width+k] = t.name(id)
		}
	}
	return []Tensor{items, scores}
}

// softmaxAt writes the softmax of a row at its best places, the highest first. Only these get an
// exponential in float64: for a whole catalogue it would take as long as the model.
func softmaxAt(dst []float64, row []float32, best []int, scratch []float32) {
	if len(best) == 0 {
		return
	}
	kernel.Softmax(scratch, row)
	top, unit, sum := row[best[0]], float64(scratch[best[0]]), 0.0
	for k, id := range best {
		dst[k], scratch[id] = math.Exp(float64(row[id]-top)), 0
		sum += dst[k]
	}
	sum += float64(kernel.Sum(scratch)) / unit
	for k := range best {
		dst[k] /= sum
	}
}

// name returns an id as files write it.
func (t nextItemTask) name(id int) string {
	if len(t.label.Categories) > 0 {
		return t.label.Categories[id-1]
	}
	return strconv.Itoa(id)
}

// topK returns the places of the n highest scores, the highest first, without those left out.
func topK(scores []float32, n int) []int {
	places := make([]int, 0, n+1)
	for i, z := range scores {
		if z == excludedScore || len(places) == n && !(z > scores[places[n-1]]) {
			continue
		}
		at := len(places)
		for at > 0 && z > scores[places[at-1]] {
			at--
		}
		places = slices.Insert(places, at, i)
		places = places[:min(len(places), n)]
	}
	return places
}

// excludedScore is the score of an item that is no possible answer.
var excludedScore = float32(math.Inf(-1))

// LeaveOut rules out more items than a history holds. has is empty, or lists for each row of
// outputs all items that its owner has.
func LeaveOut(outputs []float32, has [][]int32) {
	for i, items := range has {
		ids := len(outputs) / len(has)
		for _, id := range items {
			outputs[i*ids+int(id)] = excludedScore
		}
	}
}

// RuledOut returns the items that a task leaves out, given those that each row's owner has.
func RuledOut(t Task, has [][]int32) [][]int32 {
	if recommender, ok := t.(nextItemTask); ok && recommender.repeats {
		return nil
	}
	return has
}

// excludingPredictor is a predictor that leaves out ids that are no items, and without repeats the
// items of each row's history.
type excludingPredictor struct {
	Predictor
	nextItemTask
}

func (t nextItemTask) outputs(p Predictor) Predictor { return excludingPredictor{p, t} }

func (p excludingPredictor) Predict(x, outputs []float32) {
	p.Predictor.Predict(x, outputs)
	ids := int(p.label.Max) + 1
	rows := len(outputs) / ids
	for i := range rows {
		scores, width := outputs[i*ids:(i+1)*ids], len(x)/rows
		for k, z := range scores {
			if z == excludedScore { // a model cannot leave out items by itself
				scores[k] = -math.MaxFloat32
			}
		}
		for id := range int(p.label.Min) {
			scores[id] = excludedScore
		}
		for _, id := range x[i*width:][p.from:p.to] {
			if int(id) < ids && !p.repeats {
				scores[int(id)] = excludedScore
			}
		}
	}
}

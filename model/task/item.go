package task

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/model"
)

// nextItemTask is the task for a label of kind id: predicting a row owner's next item from their
// history. The model outputs a score for every id up to the maximum. Ranks and recommendations
// exclude items that the owner already has, unless the model allows repeats.
type nextItemTask struct {
	// label is the column to predict, or nil if the task was created without a schema. Such a task
	// can still compute metrics from an existing Evaluation.
	label    *schemas.Column
	from, to int  // features[from:to] holds the customer's history of item ids
	k        int  // number of items to recommend
	repeats  bool // true if a customer's earlier items may be recommended again
}

// defaultTopK is the default number of recommended items, and the cut-off rank of the metrics.
const defaultTopK = 10

// ndcgDiscounts holds 1/log2(1+rank) in millionths, for ranks starting at 1.
var ndcgDiscounts = [defaultTopK]int64{1_000_000, 630_930, 500_000, 430_677, 386_853, 356_207,
	333_333, 315_465,
	301_030, 289_065}

// newNextItemTask returns the task for a schema whose label is an id. It returns an error if the
// schema has no valid history column.
func newNextItemTask(s *schemas.Schema, _ *schemas.Statistics) (Task, error) {
	label, features := s.LabelColumn(), s.FeatureColumns()
	from := slices.IndexFunc(features, func(c schemas.Column) bool { return c.Of == label.Name })
	switch {
	case from < 0:
		return newNextItemTaskFromRows(label, features)
	case !slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Time }):
		return nil, fmt.Errorf("label %s is predicted from the history %s, which must be ordered by "+
			"time; add a column of kind time",
			label.Name, features[from].Name)
	}
	for _, c := range s.Columns {
		switch by := c.Name == features[from].By && !c.Session && !schemas.HasReceipts(s); {
		case by && !c.Owner:
			return nil, fmt.Errorf("column %s identifies the customer, so its values must stay on the "+
				"node; set owner: true on this column", c.Name)
		case (by || c.Kind == schemas.Time) && !c.Required:
			return nil, fmt.Errorf("history %s needs column %s in every row; set required: true",
				features[from].Name, c.Name)
		}
	}
	return nextItemTask{label: label, from: from, to: from + features[from].Length, k: defaultTopK},
		nil
}

// newNextItemTaskFromRows returns the recommendation task for a schema in which each row contains
// the customer's history. The history column is the sequence column whose largest allowed id (max)
// equals the label's. There must be exactly one such column.
func newNextItemTaskFromRows(label *schemas.Column, features []schemas.Column) (Task, error) {
	isHistory := func(c schemas.Column) bool {
		return c.Kind == schemas.Sequence && c.Of == "" && c.Max == label.Max
	}
	from := slices.IndexFunc(features, isHistory)
	gathered := "a column of kind sequence with of: " + label.Name +
		" and with by: set to the customer column"
	switch {
	case label.Hashed || len(label.Categories) > 0:
		return nil, fmt.Errorf("label %s has named items, but a history stored in each row can hold "+
			"only numbers; either number the items from 1, or add %s", label.Name, gathered)
	case from < 0:
		return nil, fmt.Errorf("label %s is an id, so the model needs a history of earlier items; "+
			"either (1) add %s, or (2) store the history in each row, in a sequence column with max: %v",
			label.Name, gathered, int(label.Max))
	case label.Min < 1:
		return nil, fmt.Errorf("the ids of label %s start at %v, but the ids of history %s start at 1; "+
			"number the items from 1", label.Name, label.Min, features[from].Name)
	}
	to := from + features[from].Length
	if other := slices.IndexFunc(features[to:], isHistory); other >= 0 {
		return nil, fmt.Errorf("both %s and %s could be the history of label %s, because both have the "+
			"same max as the label; increase max on the column that is not the history",
			features[from].Name, features[to+other].Name, label.Name)
	}
	return nextItemTask{label: label, from: from, to: to, k: defaultTopK}, nil
}

// WithItems returns a copy of a recommender's task that recommends k items. It returns any other
// task unchanged. k may be of any type that formats as an integer.
func WithItems(t Task, k any) (Task, error) {
	const maxItems = 100
	recommender, ok := t.(nextItemTask)
	if !ok || k == nil {
		return t, nil
	}
	if recommender.k, _ = strconv.Atoi(fmt.Sprint(k)); recommender.k < 1 || recommender.k > maxItems {
		return nil, fmt.Errorf("k is %.20q; expected a number of items from 1 to %d",
			fmt.Sprint(k), maxItems)
	}
	return recommender, nil
}

// Measure ranks each example's true next item among all items, and counts the examples at each of
// the top ten ranks. It skips an example if its true item is excluded from recommendations, for
// example because the customer already has it.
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
		// The zero-based rank is the number of other items that score at least as high as the true
		// item. It starts at -1, because the loop also counts the true item.
		rank := -1
		for _, z := range scores {
			// This test differs from `z >= target` only for NaN. It is true if either score is NaN,
			// so a NaN never improves the rank.
			if !(z < target) {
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

// Check verifies that the rank counts are consistent with the number of examples.
func (nextItemTask) Check(e *model.Evaluation, limit int64) error {
	if err := CheckCounts(e, limit); err != nil {
		return err
	}
	switch {
	case len(e.Positives) > 0 || len(e.Negatives) > 0:
		return errors.New("unexpected score histograms for a label of kind id")
	// Sums may be empty if no true item was ranked in the top ten, because counts that are all zero
	// are dropped when the nodes' evaluations are added.
	case e.Correct == 0 && len(e.Sums) == 0:
		return nil
	case len(e.Sums) != len(ndcgDiscounts):
		return fmt.Errorf("got %d metric sums; expected one for each rank up to %d", len(e.Sums),
			len(ndcgDiscounts))
	case slices.Min(e.Sums) < 0 || slices.Max(e.Sums) > e.Examples || all(e.Sums) > e.Examples:
		return fmt.Errorf("the rank counts are negative or exceed the %d examples", e.Examples)
	case e.Sums[0] != e.Correct:
		return fmt.Errorf("%d examples have rank 1, but %d are counted as correct", e.Sums[0], e.Correct)
	}
	return nil
}

// Figures returns the metrics of a recommender. The primary metric is NDCG@10.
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

// sumDCG returns the sum of the discounted gains of all examples, in millionths.
func sumDCG(e *model.Evaluation) (sum int64) {
	for i, n := range e.Sums {
		sum += n * ndcgDiscounts[i]
	}
	return sum
}

// Score computes the metrics that Figures lists, for the given outputs and labels.
func (t nextItemTask) Score(outputs, y []float32) ([]Value, error) {
	return fromSums(t, outputs, y)
}

// Within reports whether the variant's NDCG@10 is close enough to the reference model's. `ppm` is
// the largest allowed decrease, in millionths.
func (nextItemTask) Within(reference, variant *model.Evaluation, ppm int64) bool {
	if reference.Examples == 0 || variant.Examples == 0 || len(reference.Sums) > defaultTopK ||
		len(variant.Sums) > defaultTopK {
		return false
	}
	// Compare the NDCG values exactly, without division. The reference's NDCG is a/n and the
	// variant's is b/m, both in millionths:
	//
	//	a/n - b/m ≤ ppm  ⇔  a·m - b·n ≤ ppm·n·m
	n, m := big.NewInt(reference.Examples), big.NewInt(variant.Examples)
	left := new(big.Int).Sub(new(big.Int).Mul(big.NewInt(sumDCG(reference)), m),
		new(big.Int).Mul(big.NewInt(sumDCG(variant)), n))
	right := new(big.Int).Mul(n, m)
	return left.Cmp(right.Mul(right, big.NewInt(ppm))) <= 0
}

// Answer returns the highest-scoring items that are not excluded, best first, and their
// probabilities. If too few items remain, the last entries are empty.
func (t nextItemTask) Answer(_ model.Thresholds, outputs []float32) []Tensor {
	ids := int(t.label.Max) + 1
	width := min(t.k, ids-int(t.label.Min))
	n := len(outputs) / ids
	items := Tensor{Name: "items", Width: width, Texts: make([]string, n*width)}
	scores := Tensor{Name: "scores", Width: width, Numbers: make([]float64, n*width)}
	scratch := make([]float32, min(ids, len(outputs)))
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

// softmaxAt writes to dst the softmax probabilities of the recommended items. `row` holds the
// scores of all items. `best` holds the indices of the recommended items, highest score first.
//
// Only the recommended items are computed in float64. Doing so for all items would take as long as
// running the model.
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

// name returns the item's name as it appears in data files.
func (t nextItemTask) name(id int) string {
	if len(t.label.Categories) > 0 {
		return t.label.Categories[id-1]
	}
	return strconv.Itoa(id)
}

// topK returns the indices of the n highest scores, highest first, skipping excluded items.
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

// excludedScore is the score that marks an item as excluded from recommendations.
var excludedScore = float32(math.Inf(-1))

// LeaveOut prevents the items that a customer already has from being recommended. It sets their
// scores in `outputs` to -Inf. `has` is either empty or lists these items for each row. The row's
// history column is not used for this, because it may be too short to hold all of the items.
func LeaveOut(outputs []float32, has [][]int32) {
	for i, items := range has {
		ids := len(outputs) / len(has)
		for _, id := range items {
			outputs[i*ids+int(id)] = excludedScore
		}
	}
}

// RuledOut returns, for each row, the items that must not be recommended. These are the items that
// the row's customer already has (`has`). It returns nil if the task allows such items to be
// recommended again.
func RuledOut(t Task, has [][]int32) [][]int32 {
	if recommender, ok := t.(nextItemTask); ok && recommender.repeats {
		return nil
	}
	return has
}

// excludingPredictor wraps a recommender's predictor, and sets the scores of ids that must not be
// recommended to -Inf. These are the ids below the label's minimum, which are not items. Unless the
// task allows repeats, the items in each row's history are excluded too.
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
			// A score of -Inf marks an excluded item. If the model itself outputs -Inf, use the
			// lowest finite score instead, so that the item is not mistaken for an excluded one.
			if z == excludedScore {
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

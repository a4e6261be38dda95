package boosters

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"choir.example/model/internal/classic"
	"choir.example/model/internal/forest"
)

const xgboost = "XGBoost"

// xgbLearner is the part of XGBoost's doc/model.schema that predictions depend on.
type xgbLearner struct {
	Attributes   map[string]string
	FeatureNames []string `json:"feature_names"`
	Booster      struct {
		Name    string
		Model   xgbModel
		Dart    struct{ Model xgbModel } `json:"gbtree"`
		Weights []float32                `json:"weight_drop"` // beside Dart, in XGBoost 3.2 and earlier
	} `json:"gradient_booster"`
	Parameters struct {
		Base     string `json:"base_score"`
		Classes  int    `json:"num_class,string"`
		Features int    `json:"num_feature,string"`
		Targets  int    `json:"num_target,string"`
	} `json:"learner_model_param"`
	Objective struct{ Name string }
}

type xgbModel struct {
	Trees   []xgbTree
	Weights []float32 `json:"weight_drop"`      // of DART's trees, in XGBoost 3.4
	Scores  []int     `json:"tree_info"`        // that each tree adds to
	Rounds  []int     `json:"iteration_indptr"` // the first tree of each round
	Cats    struct{ Enc []xgbCategories }
	Sizes   struct {
		Parallel int `json:"num_parallel_tree,string"`
	} `json:"gbtree_model_param"`
}

type xgbTree struct {
	Left     []int     `json:"left_children"` // -1 for a leaf
	Right    []int     `json:"right_children"`
	Features []int64   `json:"split_indices"`
	Values   []float32 `json:"split_conditions"` // thresholds, and the leaves' values
	GoesLeft []xgbFlag `json:"default_left"`
	SetNodes []int     `json:"categories_nodes"`
	SetsFrom []int     `json:"categories_segments"`
	SetSizes []int     `json:"categories_sizes"`
	Members  []float32 `json:"categories"` // which go right
	Sizes    struct {
		Leaf int `json:"size_leaf_vector,string"`
	} `json:"tree_param"`
}

// xgbFlag is true or 1, as versions differ.
type xgbFlag bool

func (f *xgbFlag) UnmarshalJSON(text []byte) error {
	*f = string(text) == "true" || string(text) == "1"
	return nil
}

// xgbCategories are a feature's: numbers, or with offsets the bytes of texts.
type xgbCategories struct {
	Offsets []int
	Values  []int64
}

func readXGBoost(file []byte, columns []classic.Column) (*booster, error) {
	const minBytes = 16 // for each object of a real file; an empty tree takes far more in memory
	if bytes.Count(file, []byte("{")) > len(file)/minBytes {
		return nil, malformed(xgboost, "it has empty parts")
	}
	var whole struct{ Learner xgbLearner }
	if err := json.Unmarshal(replaceNonFinite(file), &whole); err != nil {
		return nil, malformed(xgboost, err.Error())
	}
	l, b := &whole.Learner, &booster{}
	m := &l.Booster.Model
	switch {
	case l.Booster.Name == "dart":
		m = &l.Booster.Dart.Model
	case l.Booster.Name != "gbtree":
		return nil, unsupported(xgboost, "the booster "+l.Booster.Name)
	}
	weights := slices.Concat(l.Booster.Weights, m.Weights) // a file has at most one of them
	switch n := len(m.Trees); {
	case l.Parameters.Targets > 1:
		return nil, unsupported(xgboost, "several targets")
	case n == 0 || len(m.Scores) != n || len(weights) > 0 && len(weights) != n:
		return nil, malformed(xgboost, "it has no trees, or does not describe each")
	}
	if err := cmp.Or(l.readFeatures(b, m, columns), l.readObjective(b)); err != nil {
		return nil, err
	}
	for i := range l.usedTrees(m) {
		weight := float32(1)
		if len(weights) > 0 {
			weight = weights[i]
		}
		if err := m.Trees[i].addTo(&b.trees, m.Scores[i], weight); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// replaceNonFinite replaces the words NaN and Infinity, which XGBoost writes outside of texts.
func replaceNonFinite(file []byte) []byte {
	out, quoted := make([]byte, 0, len(file)), false
	for i := 0; i < len(file); i++ {
		switch c := file[i]; {
		case quoted && c == '\\' && i+1 < len(file):
			out, i = append(out, c, file[i+1]), i+1
		case !quoted && c == 'N' && bytes.HasPrefix(file[i:], []byte("NaN")): // an unused threshold
			out, i = append(out, '0'), i+len("NaN")-1
		case !quoted && c == 'I' && bytes.HasPrefix(file[i:], []byte("Infinity")):
			out, i = append(out, "3.4028234e38"...), i+len("Infinity")-1
		default:
			out, quoted = append(out, c), quoted != (c == '"')
		}
	}
	return out
}

// usedTrees returns how many trees predict. After early stopping, the classes for scikit-learn use
// those up to the best round, and a plain Booster all.
func (l *xgbLearner) usedTrees(m *xgbModel) int {
	best, err := strconv.Atoi(l.Attributes["best_iteration"])
	switch {
	case err != nil || l.Attributes["scikit_learn"] == "" || best < 0 || best >= len(m.Trees):
		return len(m.Trees)
	case best+1 < len(m.Rounds):
		return min(m.Rounds[best+1], len(m.Trees))
	}
	perRound := max(l.Parameters.Classes, 1) * min(max(m.Sizes.Parallel, 1), len(m.Trees))
	return min((best+1)*perRound, len(m.Trees))
}

// maxFeatures is far more than a schema has.
const maxFeatures = 1 << 16

func (l *xgbLearner) readFeatures(b *booster, m *xgbModel, columns []classic.Column) error {
	n, names, sets := l.Parameters.Features, l.FeatureNames, m.Cats.Enc
	if n < 1 || n > maxFeatures || len(names) > 0 && len(names) != n || len(sets) > n {
		return malformed(xgboost, fmt.Sprintf("it does not describe its %d features", n))
	}
	b.features = make([]feature, n)
	for i, name := range names {
		b.features[i].name = name
	}
	if columns == nil {
		return nil
	}
	bound, err := bindFeatures(b.features, columns)
	for i := 0; err == nil && i < len(sets); i++ {
		b.features[i].categories, err = sets[i].names(bound[i])
	}
	return err
}

// names returns the categories of a column; nil if it has none.
func (c xgbCategories) names(column classic.Column) (names []string, _ error) {
	var text []byte
	for _, v := range c.Values {
		if len(c.Offsets) == 0 {
			names = append(names, strconv.FormatInt(v, 10))
		}
		text = append(text, byte(v))
	}
	for i := 1; i < len(c.Offsets); i++ {
		from, to := c.Offsets[i-1], c.Offsets[i]
		if from < 0 || to < from || to > len(text) {
			return nil, malformed(xgboost, "the categories of "+column.Name)
		}
		names = append(names, string(text[from:to]))
	}
	// XGBoost 3.2 counts letters where it means bytes, and so cuts such names in the wrong places.
	beyondASCII := strings.ContainsFunc(strings.Join(names, ""),
		func(r rune) bool { return r > unicode.MaxASCII })
	listed := make([]bool, len(names))
	for _, at := range column.Match(names) {
		if at >= 0 {
			listed[at] = true
		}
	}
	if beyondASCII && slices.Contains(listed, false) {
		return nil, fmt.Errorf("the file has categories of %s that the schema lacks, and XGBoost may "+
			"have damaged their letters outside ASCII; list them all, or else train on each "+
			"category's place in the schema", column.Name)
	}
	return names, nil
}

// readObjective sets the ending, and the base, which the file has in the unit of the answers.
func (l *xgbLearner) readObjective(b *booster) error {
	toScore := func(x float64) float64 { return x }
	switch l.Objective.Name {
	case "reg:squarederror", "reg:absoluteerror", "reg:pseudohubererror", "reg:quantileerror",
		"reg:squaredlogerror", "binary:logitraw":
	case "binary:logistic", "reg:logistic":
		b.link, toScore = "Sigmoid", func(p float64) float64 { return math.Log(p / (1 - p)) }
	case "count:poisson", "reg:gamma", "reg:tweedie":
		b.link, toScore = "Exp", math.Log
	case "multi:softprob", "multi:softmax":
		b.link = "Softmax"
	default:
		return unsupported(xgboost, "the objective "+l.Objective.Name)
	}
	for text := range strings.SplitSeq(strings.Trim(l.Parameters.Base, "[]"), ",") {
		x, err := strconv.ParseFloat(text, 32)
		if err != nil {
			return malformed(xgboost, "its base_score")
		}
		b.baseScore = append(b.baseScore, float32(toScore(x)))
	}
	scores := max(l.Parameters.Classes, 1)
	if len(b.baseScore) == 1 && scores <= forest.MaxSums {
		b.baseScore = slices.Repeat(b.baseScore, scores)
	}
	if len(b.baseScore) != scores {
		return malformed(xgboost, fmt.Sprintf("%d base scores for %d classes", len(b.baseScore), scores))
	}
	return nil
}

// addTo adds the nodes that the root leads to. Pruning leaves others behind.
func (t *xgbTree) addTo(e *ensemble, score int, weight float32) error {
	n := len(t.Left)
	if t.Sizes.Leaf > 1 {
		return unsupported(xgboost, "multi_output_tree")
	}
	sets, ok := t.sets()
	if !ok || len(t.Right) != n || len(t.Features) != n || len(t.Values) != n || len(t.GoesLeft) != n {
		return malformed(xgboost, "a tree's lists differ in length")
	}
	seen, whole := make([]bool, n), true
	var add func(node, depth int) nodeRef
	add = func(node, depth int) nodeRef {
		if node < 0 || node >= n || seen[node] || depth > forest.MaxDepth {
			whole = false
			return nodeRef{}
		}
		seen[node] = true
		if t.Left[node] == -1 {
			return e.addLeaf(score, float64(t.Values[node]*weight))
		}
		s := split{feature: t.Features[node], mode: modeLT, threshold: t.Values[node],
			missingGoesTrue: bool(t.GoesLeft[node]), trueBranch: add(t.Left[node], depth+1),
			falseBranch: add(t.Right[node], depth+1)}
		if members, has := sets[node]; has {
			s.mode, s.members, s.missingGoesTrue, s.trueBranch, s.falseBranch = modeMember, members, !s.missingGoesTrue, s.falseBranch, s.trueBranch
		}
		return e.addSplit(s)
	}
	e.addTree(add(0, 0))
	if !whole {
		return malformed(xgboost, "its nodes make no tree, or a very deep one")
	}
	return nil
}

// sets returns the members of each split on categories, by node.
func (t *xgbTree) sets() (byNode map[int][]float32, ok bool) {
	if len(t.SetsFrom) != len(t.SetNodes) || len(t.SetSizes) != len(t.SetNodes) {
		return nil, false
	}
	byNode = map[int][]float32{}
	end := 0 // sets do not overlap, so the file's size bounds theirs
	for i, node := range t.SetNodes {
		from, size := t.SetsFrom[i], t.SetSizes[i]
		if from < end || size < 0 || size > len(t.Members)-from {
			return nil, false
		}
		byNode[node], end = t.Members[from:][:size], from+size
	}
	return byNode, true
}

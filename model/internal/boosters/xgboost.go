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

// xgbLearner is the part of an XGBoost model file that affects predictions. See doc/model.schema in
// the XGBoost repository.
type xgbLearner struct {
	Attributes   map[string]string
	FeatureNames []string `json:"feature_names"`
	Booster      struct {
		Name  string
		Model xgbModel
		Dart  struct{ Model xgbModel } `json:"gbtree"`
		// DART tree weights in XGBoost 3.2 and earlier
		Weights []float32 `json:"weight_drop"`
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
	Weights []float32 `json:"weight_drop"` // DART tree weights in XGBoost 3.4
	// for each tree, the index of the model output that the tree adds to
	Scores []int `json:"tree_info"`
	Rounds []int `json:"iteration_indptr"` // index of each boosting round's first tree
	Cats   struct{ Enc []xgbCategories }
	Sizes  struct {
		Parallel int `json:"num_parallel_tree,string"`
	} `json:"gbtree_model_param"`
}

type xgbTree struct {
	Left     []int     `json:"left_children"` // index of each tree node's left child; -1 for a leaf
	Right    []int     `json:"right_children"`
	Features []int64   `json:"split_indices"`
	Values   []float32 `json:"split_conditions"` // a split's threshold or a leaf's value
	GoesLeft []xgbFlag `json:"default_left"`
	SetNodes []int     `json:"categories_nodes"`
	SetsFrom []int     `json:"categories_segments"`
	SetSizes []int     `json:"categories_sizes"`
	Members  []float32 `json:"categories"` // categories that go to the right child
	Sizes    struct {
		Leaf int `json:"size_leaf_vector,string"`
	} `json:"tree_param"`
}

// xgbFlag is a boolean that XGBoost writes as true/false or as 1/0, depending on the version.
type xgbFlag bool

func (f *xgbFlag) UnmarshalJSON(text []byte) error {
	*f = string(text) == "true" || string(text) == "1"
	return nil
}

// xgbCategories holds the categories of one feature. Without Offsets, Values holds integer
// categories. With Offsets, Values holds the concatenated bytes of the category names.
type xgbCategories struct {
	Offsets []int
	Values  []int64
}

func readXGBoost(file []byte, columns []classic.Column) (*booster, error) {
	// A file must have at least minBytes bytes per JSON object on average. This limits memory use,
	// because an empty tree takes far more space in memory than in the file.
	const minBytes = 16
	if bytes.Count(file, []byte("{")) > len(file)/minBytes {
		return nil, malformed(xgboost, "it contains more JSON objects than a valid file of this size "+
			"can have")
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
	// XGBoost versions store the DART tree weights in one of two places. At most one of these lists
	// is non-empty.
	weights := slices.Concat(l.Booster.Weights, m.Weights)
	switch n := len(m.Trees); {
	case l.Parameters.Targets > 1:
		return nil, unsupported(xgboost, "multiple targets")
	case n == 0 || len(m.Scores) != n || len(weights) > 0 && len(weights) != n:
		return nil, malformed(xgboost, "it has no trees, or tree_info or weight_drop has the "+
			"wrong length")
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

// replaceNonFinite replaces the bare tokens NaN and Infinity, which XGBoost writes but JSON does
// not allow, with finite numbers.
func replaceNonFinite(file []byte) []byte {
	out, quoted := make([]byte, 0, len(file)), false
	for i := 0; i < len(file); i++ {
		switch c := file[i]; {
		case quoted && c == '\\' && i+1 < len(file):
			out, i = append(out, c, file[i+1]), i+1
		// XGBoost writes NaN for a threshold that is not used, so 0 can replace it.
		case !quoted && c == 'N' && bytes.HasPrefix(file[i:], []byte("NaN")):
			out, i = append(out, '0'), i+len("NaN")-1
		case !quoted && c == 'I' && bytes.HasPrefix(file[i:], []byte("Infinity")):
			out, i = append(out, "3.4028234e38"...), i+len("Infinity")-1
		default:
			out, quoted = append(out, c), quoted != (c == '"')
		}
	}
	return out
}

// usedTrees returns the number of trees used for prediction. After early stopping, XGBoost's
// scikit-learn wrappers use the trees up to the best round, while a plain Booster uses all trees.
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

// maxFeatures limits the number of features in a file. It is far more than any schema has.
const maxFeatures = 1 << 16

func (l *xgbLearner) readFeatures(b *booster, m *xgbModel, columns []classic.Column) error {
	n, names, sets := l.Parameters.Features, l.FeatureNames, m.Cats.Enc
	if n < 1 || n > maxFeatures || len(names) > 0 && len(names) != n || len(sets) > n {
		return malformed(xgboost, fmt.Sprintf("the description of its %d features is invalid", n))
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

// names returns the feature's category names, or nil if the feature is not categorical.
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
			return nil, malformed(xgboost, "invalid categories in column "+column.Name)
		}
		names = append(names, string(text[from:to]))
	}
	// XGBoost 3.2 stores character offsets instead of byte offsets, so category names with
	// non-ASCII characters may have been split in the wrong places. If there are such names,
	// require every name to match a category of the schema.
	beyondASCII := strings.ContainsFunc(strings.Join(names, ""),
		func(r rune) bool { return r > unicode.MaxASCII })
	listed := make([]bool, len(names))
	for _, at := range column.Match(names) {
		if at >= 0 {
			listed[at] = true
		}
	}
	if beyondASCII && slices.Contains(listed, false) {
		return nil, fmt.Errorf("column %s: the model file has categories that are not in the schema "+
			"(XGBoost may have corrupted names with non-ASCII characters); list all categories in the "+
			"schema, or train the model on category indices (positions in the schema's list) instead "+
			"of names", column.Name)
	}
	return names, nil
}

// readObjective sets the link function and the base score. The file stores the base score in the
// unit of the predictions, so the inverse of the link is applied to it.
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
			return malformed(xgboost, "base_score is invalid")
		}
		b.baseScore = append(b.baseScore, float32(toScore(x)))
	}
	scores := max(l.Parameters.Classes, 1)
	if len(b.baseScore) == 1 && scores <= forest.MaxSums {
		b.baseScore = slices.Repeat(b.baseScore, scores)
	}
	if len(b.baseScore) != scores {
		return malformed(xgboost, fmt.Sprintf("it has %d base scores; expected %d",
			len(b.baseScore), scores))
	}
	return nil
}

// addTo adds the nodes that are reachable from the root to e. A pruned tree also contains
// unreachable nodes, which are skipped.
func (t *xgbTree) addTo(e *ensemble, score int, weight float32) error {
	n := len(t.Left)
	if t.Sizes.Leaf > 1 {
		return unsupported(xgboost, "multi_output_tree")
	}
	sets, ok := t.sets()
	if !ok || len(t.Right) != n || len(t.Features) != n || len(t.Values) != n || len(t.GoesLeft) != n {
		return malformed(xgboost, "the arrays of a tree differ in length")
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
		return malformed(xgboost, "a tree is malformed or too deep")
	}
	return nil
}

// sets returns the category set of each categorical split, keyed by node index. It returns false if
// the tree's arrays are inconsistent.
func (t *xgbTree) sets() (byNode map[int][]float32, ok bool) {
	if len(t.SetsFrom) != len(t.SetNodes) || len(t.SetSizes) != len(t.SetNodes) {
		return nil, false
	}
	byNode = map[int][]float32{}
	// end is the offset at which the previous category set ends. Overlapping sets are rejected, so
	// that the total size of the sets cannot exceed the file size.
	end := 0
	for i, node := range t.SetNodes {
		from, size := t.SetsFrom[i], t.SetSizes[i]
		if from < end || size < 0 || size > len(t.Members)-from {
			return nil, false
		}
		byNode[node], end = t.Members[from:][:size], from+size
	}
	return byNode, true
}

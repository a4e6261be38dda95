package boosters

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"choir.example/model/internal/classic"
	"choir.example/model/internal/forest"
)

const lightGBM = "LightGBM"

// section holds the KEY=VALUE lines of a LightGBM file's header or of one tree.
type section map[string]string

// numbers parses the value of key as a space-separated list of numbers. Invalid entries become NaN.
func (s section) numbers(key string) (list []float64) {
	for word := range strings.FieldsSeq(s[key]) {
		x, err := strconv.ParseFloat(word, 64)
		if err != nil {
			x = math.NaN()
		}
		list = append(list, x)
	}
	return list
}

// readLightGBM parses the text format written by LightGBM's GBDT::SaveModelToString.
func readLightGBM(file []byte, columns []classic.Column) (*booster, error) {
	text, rest, whole := strings.Cut(string(file), "\nend of trees")
	if !whole {
		return nil, malformed(lightGBM, "it is truncated")
	}
	sections := []section{{}}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "=")
		if key == "Tree" {
			sections = append(sections, section{})
		}
		last := sections[len(sections)-1]
		if len(last) > maxKeys || len(sections) > 2+len(text)/minTreeBytes {
			return nil, malformed(lightGBM, "it contains empty trees or too many unknown lines")
		}
		last[key] = value
	}
	head, trees := sections[0], sections[1:]
	scores, err := strconv.Atoi(head["num_tree_per_iteration"])
	if err != nil || scores < 1 || len(trees) == 0 || len(trees)%scores != 0 {
		return nil, malformed(lightGBM, "trees are missing")
	}
	b := &booster{baseScore: make([]float32, scores)}
	factor, err := b.readObjective(strings.Fields(head["objective"]))
	if err := cmp.Or(err, b.readFeatures(head, rest, columns)); err != nil {
		return nil, err
	}
	if _, averages := head["average_output"]; averages {
		factor /= float64(len(trees) / scores)
	}
	if members(trees) > min(maxMembers, baseMembers+int64(len(text))/2) {
		return nil, unsupported(lightGBM, "this many categories in its tree splits")
	}
	for i, tree := range trees {
		if err := tree.addTo(&b.trees, i%scores, factor); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// Limits that keep memory use proportional to the file size.
const (
	// maxMembers limits the total number of categories in all splits. A category takes only one bit
	// in the file, but can expand to four tree nodes, and a forest holds at most 2^24 nodes.
	//
	// Small files have a lower limit: baseMembers categories, plus one for every two bytes of the
	// file. Models trained with LightGBM's default settings stay within that limit, because they
	// have at most 32 categories per split.
	maxMembers = 1 << 22
	// baseMembers is the number of categories that a model's splits may contain in total, however
	// small its file is.
	baseMembers = 1 << 18

	maxKeys      = 64 // maximum number of keys in the file's header or in one tree
	minTreeBytes = 64 // a file may contain about one tree per this many bytes
)

func members(trees []section) (n int64) {
	for _, tree := range trees {
		for _, word := range tree.numbers("cat_threshold") {
			n += int64(bits.OnesCount32(uint32(int64(word))))
		}
	}
	return n
}

// readObjective sets the link function for the objective, and returns the factor by which the
// scores are multiplied.
func (b *booster) readObjective(words []string) (factor float64, err error) {
	switch objective := strings.Join(words, " "); {
	case slices.Contains([]string{"regression", "regression_l1", "huber", "fair", "quantile", "mape"},
		objective):
	case slices.Contains([]string{"poisson", "gamma", "tweedie"}, objective):
		b.link = "Exp"
	case objective == "cross_entropy":
		b.link = "Sigmoid"
	case strings.HasPrefix(objective, "binary sigmoid:"):
		b.link = "Sigmoid"
		if factor, err = strconv.ParseFloat(strings.TrimPrefix(words[1], "sigmoid:"), 64); err != nil {
			return 0, malformed(lightGBM, "the objective is invalid")
		}
		return factor, nil
	case strings.HasPrefix(objective, "multiclass "):
		b.link = "Softmax"
	default:
		return 0, unsupported(lightGBM, "the objective "+cmp.Or(objective, "custom"))
	}
	return 1, nil
}

// readFeatures reads the feature names from the header, and the pandas category lists from the last
// line of the file.
func (b *booster) readFeatures(head section, rest string, columns []classic.Column) error {
	names, ranges := strings.Split(head["feature_names"], " "), strings.Fields(head["feature_infos"])
	if len(names) != len(ranges) || len(names) > maxFeatures {
		return malformed(lightGBM, "the feature names or ranges are invalid")
	}
	for i, name := range names {
		if name == fmt.Sprint("Column_", i) {
			name = ""
		}
		b.features = append(b.features, feature{name: name})
	}
	_, listed, found := strings.Cut(rest, "\npandas_categorical:")
	if !found || columns == nil {
		return nil
	}
	var lists [][]any
	decoder := json.NewDecoder(strings.NewReader(listed))
	decoder.UseNumber()
	if err := decoder.Decode(&lists); err != nil {
		return malformed(lightGBM, "pandas_categorical is invalid")
	}
	bound, err := bindFeatures(b.features, columns)
	if err != nil {
		return err
	}
	// The file has one list of category names for each pandas categorical feature. The lists are in
	// feature order, but do not name their features. To help match them, collect the indices of the
	// unordered categorical features. In the file's feature_infos line, such a feature has a list
	// of category numbers instead of a [min:max] range.
	var unordered []int
	for at, text := range ranges {
		if text != "none" && text[0] != '[' {
			unordered = append(unordered, at)
		}
	}
	at := 0
	for i, list := range lists {
		var categories []string
		for _, v := range list {
			categories = append(categories, fmt.Sprint(v))
		}
		// The trees receive a boolean column as 0 or 1. pandas numbers the categories false and
		// true in the same way, so the column needs no conversion.
		booleans := slices.Equal(categories, []string{"false", "true"})
		fits := func(feature int) bool {
			if bound[feature].Boolean {
				return booleans && ranges[feature][0] != '['
			}
			found := bound[feature].Match(categories)
			return slices.ContainsFunc(found, func(at int) bool { return at >= 0 })
		}
		// Find the feature that this category list belongs to. A list can match the wrong feature
		// by coincidence, so first try the next feature that the file marks as unordered
		// categorical. Skip that step if the file has fewer such features left than lists. As a
		// fallback, take the next matching feature of any kind, because ordered categorical
		// features look numeric in the file.
		next, _ := slices.BinarySearch(unordered, at)
		if len(unordered)-next >= len(lists)-i && fits(unordered[next]) {
			at = unordered[next]
		}
		for at < len(bound) && !fits(at) {
			at++
		}
		if at == len(bound) {
			return fmt.Errorf("no column matches the model's categories %.40q; in the schema, declare the "+
				"column that holds these values as a category, and spell the values as the model does",
				categories[:min(len(categories), 5)])
		}
		if !bound[at].Boolean {
			b.features[at].categories = categories
		}
		at++
	}
	return nil
}

// Bit flags in the decision_type of a split.
const (
	categoricalSplit = 1
	defaultLeft      = 2
	zeroMissing      = 4 // both 0 and NaN take the default branch
	nanMissing       = 8 // NaN takes the default branch; if neither bit is set, NaN is treated as 0
)

// lgbTree holds a LightGBM tree as parallel arrays, indexed by split or by leaf. A negative child
// index refers to a leaf: -1 is leaf 0, -2 is leaf 1, and so on.
type lgbTree struct {
	features, thresholds, decisionTypes, left, right, leaves []float64
	setEnds, setBits                                         []float64
}

func (s section) addTo(e *ensemble, score int, factor float64) error {
	if s["is_linear"] == "1" {
		return unsupported(lightGBM, "linear_tree")
	}
	t := lgbTree{s.numbers("split_feature"), s.numbers("threshold"), s.numbers("decision_type"),
		s.numbers("left_child"), s.numbers("right_child"), s.numbers("leaf_value"),
		s.numbers("cat_boundaries"), s.numbers("cat_threshold")}
	n := len(t.features)
	all := slices.Concat(t.features, t.thresholds, t.decisionTypes, t.left, t.right, t.setEnds,
		t.setBits)
	if len(t.thresholds) != n || len(t.decisionTypes) != n || len(t.left) != n || len(t.right) != n ||
		len(t.leaves) != n+1 || slices.ContainsFunc(all, math.IsNaN) || !slices.IsSorted(t.setEnds) {
		return malformed(lightGBM, "the arrays of a tree are inconsistent")
	}
	seen, usedSets, whole := make([]bool, n), map[float64]bool{}, true
	var add func(node, depth int) nodeRef
	add = func(node, depth int) nodeRef {
		switch {
		case node < 0 && ^node <= n:
			return e.addLeaf(score, factor*t.leaves[^node])
		case node < 0 || node >= n || seen[node] || depth > forest.MaxDepth:
			whole = false
			return nodeRef{}
		}
		seen[node] = true
		s := split{feature: int64(t.features[node]), trueBranch: add(int(t.left[node]), depth+1),
			falseBranch: add(int(t.right[node]), depth+1)}
		kind, threshold := int(t.decisionTypes[node]), t.thresholds[node]
		if kind&categoricalSplit == 0 {
			return e.addComparison(s, kind, threshold)
		}
		whole = whole && !usedSets[threshold] && t.hasSet(threshold)
		if whole {
			s.mode, s.members, usedSets[threshold] = modeMember, t.leftCategories(int(threshold)), true
		}
		return e.addSplit(s)
	}
	root := 0
	if n == 0 {
		root = ^0
	}
	e.addTree(add(root, 0))
	if !whole {
		return malformed(lightGBM, "a tree is malformed or too deep")
	}
	return nil
}

// addComparison adds a split on a numeric feature, setting its threshold and its handling of
// missing values.
func (e *ensemble) addComparison(s split, kind int, threshold float64) nodeRef {
	s.mode, s.threshold, s.missingGoesTrue = modeLEQ, float32Threshold(threshold), threshold >= 0
	if kind&(zeroMissing|nanMissing) != 0 {
		s.missingGoesTrue = kind&defaultLeft != 0
	}
	if kind&zeroMissing == 0 {
		return e.addSplit(s)
	}
	zero := split{feature: s.feature, mode: modeEQ, missingGoesTrue: true, trueBranch: s.falseBranch,
		falseBranch: e.addSplit(s)}
	if s.missingGoesTrue {
		zero.trueBranch = s.trueBranch
	}
	return e.addSplit(zero)
}

// float32Threshold converts a tree's float64 threshold to a float32 threshold that sends each input
// to the same branch.
//
// Only one input is in doubt: the float32 nearest to the threshold. Its branch depends on the
// precision of the training data, which is guessed from the threshold:
//
//   - If the threshold is just above the midpoint of two float32 values, the data was float32. That
//     input's exact value decides the branch.
//   - Otherwise, that input is taken to stand for the shortest decimal number that rounds to it.
//     The decimal number decides the branch.
func float32Threshold(threshold float64) float32 {
	const spareBits = 22 // a midpoint of two float32 values usually has this many trailing zero bits
	threshold = min(max(threshold, -math.MaxFloat32), math.MaxFloat32)
	near := float32(threshold)
	stands, middle := float64(near), math.Nextafter(threshold, math.Inf(-1))
	if bits.TrailingZeros64(math.Float64bits(middle)) < spareBits {
		stands, _ = strconv.ParseFloat(strconv.FormatFloat(stands, 'g', -1, 32), 64)
	}
	if stands > threshold {
		return math.Nextafter32(near, -math.MaxFloat32)
	}
	return near
}

func (t *lgbTree) hasSet(i float64) bool {
	return i == math.Trunc(i) && i >= 0 && i+1 < float64(len(t.setEnds)) && t.setEnds[int(i)] >= 0 &&
		t.setEnds[int(i)+1] <= float64(len(t.setBits))
}

// leftCategories returns the categories that go to the left child in categorical split i. The file
// stores them as a bit set of 32-bit words.
func (t *lgbTree) leftCategories(i int) (members []float32) {
	for at, word := range t.setBits[int(t.setEnds[i]):int(t.setEnds[i+1])] {
		for left := uint32(int64(word)); left != 0; left &= left - 1 {
			members = append(members, float32(32*at+bits.TrailingZeros32(left)))
		}
	}
	return members
}

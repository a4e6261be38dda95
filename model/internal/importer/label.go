package importer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
)

// An outputMapping is what a label needs, made of a graph's outputs: (old[plus] - old[minus])·scale
// + shift. The index -1 stands for zero.
type outputMapping struct {
	plus, minus  int
	scale, shift float32
}

// absentLogit is the logit of a class that the graph does not know. Its probability is about zero.
var absentLogit = outputMapping{-1, -1, 0, -100}

func copyOf(i int) outputMapping { return outputMapping{i, -1, 1, 0} }

// apply returns the output for a row of old ones, without the shift.
func (o outputMapping) apply(old []float32) (x float32) {
	if o.plus >= 0 {
		x = old[o.plus]
	}
	if o.minus >= 0 {
		x -= old[o.minus]
	}
	return x * o.scale
}

// withLabel gives a model the outputs and the loss that a label needs.
func (r Result) withLabel(t *schemas.Statistics, positive string) (Result, error) {
	n, err := r.outputs()
	if err != nil {
		return r, err
	}
	var to []outputMapping
	label, loss := t.Schema().LabelColumn(), lossFor(t.Schema().Classes())
	switch label.Kind {
	case schemas.Boolean:
		to, err = forBoolean(n, r.Classes, positive)
	case schemas.Numeric:
		loss = "squared"
		to, err = forNumber(n, r.Classes, t)
	default:
		to, err = forClasses(n, r.Classes, label)
	}
	if err != nil {
		return r, fmt.Errorf("label %s: %w", label.Name, err)
	}
	if !slices.Equal(to, firstOutputs(n)) {
		r, err = r.remapOutputs(n, to)
	}
	r.Spec.Loss = loss
	return r, err
}

func lossFor(outputs int) string {
	if outputs == 1 {
		return "logistic"
	}
	return "softmax"
}

// outputs returns the number of outputs for an example.
func (r Result) outputs() (int, error) {
	r.Spec.Loss = "squared" // it takes any shape
	c, err := families.Compile(r.Spec)
	if err != nil {
		return 0, err
	}
	if len(c.Output) != 1 {
		return 0, fmt.Errorf("the graph gives values of shape %v for an example; "+
			"export it with a row of outputs, such as one for each class", c.Output)
	}
	return c.Output[0], nil
}

func firstOutputs(n int) (to []outputMapping) {
	for i := range n {
		to = append(to, copyOf(i))
	}
	return to
}

// forBoolean returns the logit of true. Of two classes the second is true, unless their names say
// otherwise.
func forBoolean(n int, classes []string, positive string) ([]outputMapping, error) {
	if n > 2 {
		return nil, fmt.Errorf("it is a boolean, and the graph has %d outputs; want 1 or 2, "+
			"or a label of kind category", n)
	}
	o := copyOf(0)
	if n == 2 {
		o = outputMapping{1, 0, 1, 0}
	}
	if len(classes) == 2 {
		yes, _ := schemas.ParseBoolean(classes[0])
		if classes[0] == positive || yes && classes[1] != positive {
			o.scale = -1
		}
	}
	return []outputMapping{o}, nil
}

// forNumber returns the label as choir's models give it, standardised.
func forNumber(n int, classes []string, t *schemas.Statistics) ([]outputMapping, error) {
	switch {
	case classes != nil:
		return nil, fmt.Errorf("it is numeric, and the graph tells the classes %s apart; "+
			"make it a boolean or a category", quoteFirst(classes))
	case n != 1:
		return nil, fmt.Errorf("it is numeric, and the graph has %d outputs; want 1, "+
			"or a label of kind category", n)
	case schemas.TargetOf(t.Schema()).LongTail:
		return nil, fmt.Errorf("a graph of images gives no logarithm; take longTail out of the schema")
	}
	shift, scale := t.TargetScale()
	return []outputMapping{{0, -1, float32(1 / scale), float32(-shift / scale)}}, nil
}

// forClasses returns a logit for each category or id. The graph's own labels are matched by name.
// Without them, or if they only count from 0, its outputs are in the schema's order.
func forClasses(n int, classes []string, label *schemas.Column) ([]outputMapping, error) {
	from, names := firstOutputs(n), classNames(label)
	if n == 1 && (len(classes) == 2 || len(names) == 2) { // the logit of the second class
		from = []outputMapping{{-1, -1, 0, 0}, copyOf(0)}
	}
	to, unknown := byName(from, classes, names)
	switch {
	case len(classes) == len(from) && unknown == nil:
		return to, nil
	case unknown != nil && !isSequential(classes):
		return nil, fmt.Errorf("the graph has the classes %s, which the schema lacks; it has %s",
			quoteFirst(unknown), quoteFirst(names))
	case len(from) == len(names):
		return from, nil
	case label.Kind == schemas.ID && label.Min > 0 && len(from) == len(names)-1:
		return append([]outputMapping{absentLogit}, from...), nil
	case label.Kind == schemas.ID:
		return nil, fmt.Errorf("the graph has %d outputs; want %d, one for each id from 0 to max",
			n, len(names))
	}
	return nil, fmt.Errorf("the graph has %d outputs; want %d, one for each category in the schema's order",
		n, len(names))
}

// classNames returns what files call each class of a category or an id.
func classNames(label *schemas.Column) []string {
	switch {
	case label.Kind == schemas.Category:
		return label.Categories
	case label.Categories != nil:
		return append([]string{""}, label.Categories...)
	}
	names := make([]string, int(label.Max)+1)
	for id := range names {
		names[id] = strconv.Itoa(id)
	}
	return names
}

// byName puts the output of each class in the place of its name.
func byName(from []outputMapping, classes, names []string) (to []outputMapping, unknown []string) {
	places := map[string]int{}
	for i, name := range names {
		places[schemas.Composed(name)] = i
	}
	to = slices.Repeat([]outputMapping{absentLogit}, len(names))
	for i, class := range classes[:min(len(classes), len(from))] {
		if at, ok := places[schemas.Composed(class)]; ok {
			to[at] = from[i]
		} else {
			unknown = append(unknown, class)
		}
	}
	return to, unknown
}

// isSequential reports whether classes are 0, 1, 2 and so on.
func isSequential(classes []string) bool {
	for i, class := range classes {
		if class != strconv.Itoa(i) {
			return false
		}
	}
	return true
}

// quoteFirst quotes the first few words.
func quoteFirst(words []string) string {
	text := strings.Trim(fmt.Sprintf("%.40q", words[:min(len(words), 5)]), "[]")
	if len(words) > 5 {
		text += fmt.Sprintf(" and %d more", len(words)-5)
	}
	return text
}

// remapOutputs returns the model with other outputs in place of its n.
func (r Result) remapOutputs(n int, to []outputMapping) (Result, error) {
	r.Spec.Layers = slices.Clone(r.Spec.Layers)
	last := r.Spec.Layers[len(r.Spec.Layers)-1]
	switch number := len(to) == 1 && n == 1; {
	case last.Kind == families.ForestKind:
		return r.mapForest(n, to)
	case number: // the layer before keeps its weights, and so the size of its steps in training
		r.Spec.Layers = append(r.Spec.Layers,
			nn.LayerSpec{Name: r.freeName("label"), Kind: "scale", Frozen: true})
		r.Params = append(r.Params, to[0].scale, to[0].shift)
		return r, nil
	case last.Kind != "dense" || last.Activation != "":
		if n > maxRemappedOutputs {
			return r, fmt.Errorf("the graph's %d outputs are not in the label's order; end it with a "+
				"linear layer, or export it with an output for each class", n)
		}
		r = r.withIdentity(n)
	}
	return r.mapDense(n, to)
}

// maxRemappedOutputs is the largest number of outputs that a further dense layer may put in order.
const maxRemappedOutputs = 1024

// withIdentity adds a frozen dense layer that changes nothing.
func (r Result) withIdentity(n int) Result {
	r.Spec.Layers = append(r.Spec.Layers,
		nn.LayerSpec{Name: r.freeName("label"), Kind: "dense", Units: n, Frozen: true})
	params := make([]float32, n*n+n)
	for i := range n {
		params[i*n+i] = 1
	}
	r.Params = append(r.Params, params...)
	return r
}

// mapDense folds the new outputs into the last layer, which is dense with n outputs.
func (r Result) mapDense(n int, to []outputMapping) (Result, error) {
	r.Spec.Loss = "squared"
	c, err := families.Compile(r.Spec)
	if err != nil {
		return r, err
	}
	weight := c.Tensors[len(c.Tensors)-2]
	if int64(flat.NumElements(weight.Shape)/n)*int64(len(to)) > nn.MaxParameters {
		return r, fmt.Errorf("%d classes make the model too large; give the label fewer", len(to))
	}
	params := slices.Clone(r.Params[:weight.Offset])
	for old := range slices.Chunk(r.Params[weight.Offset:], n) { // the last row is the bias
		for _, o := range to {
			params = append(params, o.apply(old))
		}
	}
	for i, o := range to {
		params[len(params)-len(to)+i] += o.shift
	}
	r.Spec.Layers[len(r.Spec.Layers)-1].Units, r.Params = len(to), params
	return r, nil
}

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

// An outputMapping defines a new output as (old[plus] - old[minus])·scale + shift, where old is the
// vector of the graph's outputs. An index of -1 selects zero.
type outputMapping struct {
	plus, minus  int
	scale, shift float32
}

// absentLogit is the logit of a class that is in the schema but not in the graph. It gives the
// class a probability near zero.
var absentLogit = outputMapping{-1, -1, 0, -100}

func copyOf(i int) outputMapping { return outputMapping{i, -1, 1, 0} }

// apply computes (old[plus] - old[minus])·scale for one row of the graph's outputs. It does not add
// o.shift.
func (o outputMapping) apply(old []float32) (x float32) {
	if o.plus >= 0 {
		x = old[o.plus]
	}
	if o.minus >= 0 {
		x -= old[o.minus]
	}
	return x * o.scale
}

// withLabel adapts the model's outputs and loss to the schema's label.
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
	// Compile needs a loss. Use "squared" as a placeholder, because it accepts any output shape.
	r.Spec.Loss = "squared"
	c, err := families.Compile(r.Spec)
	if err != nil {
		return 0, err
	}
	if len(c.Output) != 1 {
		return 0, fmt.Errorf("the graph outputs a tensor of shape %v per example; export it so that it "+
			"outputs a vector, such as one value per class", c.Output)
	}
	return c.Output[0], nil
}

func firstOutputs(n int) (to []outputMapping) {
	for i := range n {
		to = append(to, copyOf(i))
	}
	return to
}

// forBoolean returns the mapping that converts the graph's n outputs to one logit for a boolean
// label. If the graph has two named classes, it must decide which one means true:
//
//   - If `positive` names one of the classes, that class means true.
//   - Otherwise, the first class means true if it has a name such as "true" or "yes".
//   - Otherwise, the second class means true.
func forBoolean(n int, classes []string, positive string) ([]outputMapping, error) {
	if n > 2 {
		return nil, fmt.Errorf("the label is a boolean, but the graph has %d outputs; export the graph "+
			"with 1 or 2 outputs, or make the label a category", n)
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

// forNumber returns the mapping that standardises the predicted value, because choir's models
// output standardised labels.
func forNumber(n int, classes []string, t *schemas.Statistics) ([]outputMapping, error) {
	switch {
	case classes != nil:
		return nil, fmt.Errorf("the label is numeric, but the graph is a classifier with the classes "+
			"%s; make the label a boolean or a category", quoteFirst(classes))
	case n != 1:
		return nil, fmt.Errorf("the label is numeric, but the graph has %d outputs; export the graph "+
			"with 1 output, or make the label a category", n)
	case schemas.TargetOf(t.Schema()).LongTail:
		return nil, fmt.Errorf("the label sets longTail, but an imported image model cannot predict " +
			"the label's logarithm; remove longTail from the schema")
	}
	shift, scale := t.TargetScale()
	return []outputMapping{{0, -1, float32(1 / scale), float32(-shift / scale)}}, nil
}

// forClasses returns the mapping that outputs one logit per category or id. Class labels stored in
// the graph are matched by name. If the graph has no labels, or they are just 0, 1, 2 and so on,
// its outputs are assumed to be in the schema's order.
func forClasses(n int, classes []string, label *schemas.Column) ([]outputMapping, error) {
	from, names := firstOutputs(n), classNames(label)
	// A binary classifier with one output gives the logit of the second class. Use 0 as the logit
	// of the first class.
	if n == 1 && (len(classes) == 2 || len(names) == 2) {
		from = []outputMapping{{-1, -1, 0, 0}, copyOf(0)}
	}
	to, unknown := byName(from, classes, names)
	switch {
	case len(classes) == len(from) && unknown == nil:
		return to, nil
	case unknown != nil && !isSequential(classes):
		return nil, fmt.Errorf("the graph has the classes %s, which are not in the schema; the schema "+
			"lists %s",
			quoteFirst(unknown), quoteFirst(names))
	case len(from) == len(names):
		return from, nil
	case label.Kind == schemas.ID && label.Min > 0 && len(from) == len(names)-1:
		return append([]outputMapping{absentLogit}, from...), nil
	case label.Kind == schemas.ID:
		return nil, fmt.Errorf("the graph has %d outputs; expected %d, one for each id from 0 to the "+
			"label's max",
			n, len(names))
	}
	return nil, fmt.Errorf("the graph has %d outputs; expected %d, one for each category in the "+
		"schema's order",
		n, len(names))
}

// classNames returns the name of each class of a category or id label, as it is written in data
// files.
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

// byName reorders the graph's outputs so that they follow the schema's class order. It is given the
// graph's class names (classes) and the schema's class names (names). It also returns the graph's
// classes that are missing from the schema.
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

// quoteFirst quotes up to five words for an error message, followed by a count of the rest.
func quoteFirst(words []string) string {
	text := strings.Trim(fmt.Sprintf("%.40q", words[:min(len(words), 5)]), "[]")
	if len(words) > 5 {
		text += fmt.Sprintf(" and %d more", len(words)-5)
	}
	return text
}

// remapOutputs returns the model with its n outputs replaced. Each given mapping defines one new
// output as a linear function of the old outputs.
func (r Result) remapOutputs(n int, to []outputMapping) (Result, error) {
	r.Spec.Layers = slices.Clone(r.Spec.Layers)
	last := r.Spec.Layers[len(r.Spec.Layers)-1]
	switch number := len(to) == 1 && n == 1; {
	case last.Kind == families.ForestKind:
		return r.mapForest(n, to)
	// Rescale a numeric prediction in a separate layer. Folding the scale into the previous layer
	// would change that layer's weights, and with them its effective learning rate.
	case number:
		r.Spec.Layers = append(r.Spec.Layers,
			nn.LayerSpec{Name: r.freeName("label"), Kind: "scale", Frozen: true})
		r.Params = append(r.Params, to[0].scale, to[0].shift)
		return r, nil
	case last.Kind != "dense" || last.Activation != "":
		if n > maxRemappedOutputs {
			return r, fmt.Errorf("the graph's %d outputs are not in the order of the label's classes; end "+
				"the graph with a linear layer, or export it with one output per class", n)
		}
		r = r.withIdentity(n)
	}
	return r.mapDense(n, to)
}

// maxRemappedOutputs is the maximum number of outputs that may be reordered by adding a dense
// layer.
const maxRemappedOutputs = 1024

// withIdentity appends a frozen dense layer that computes the identity function.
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

// mapDense applies the output mappings by rewriting the weights and bias of the last layer, which
// must be a dense layer with n outputs.
func (r Result) mapDense(n int, to []outputMapping) (Result, error) {
	r.Spec.Loss = "squared"
	c, err := families.Compile(r.Spec)
	if err != nil {
		return r, err
	}
	weight := c.Tensors[len(c.Tensors)-2]
	if int64(flat.NumElements(weight.Shape)/n)*int64(len(to)) > nn.MaxParameters {
		return r, fmt.Errorf("%d classes make the model too large; reduce the number of classes in "+
			"the label", len(to))
	}
	params := slices.Clone(r.Params[:weight.Offset])
	// The bias is stored right after the weight matrix, so this loop treats it as one more row of
	// that matrix.
	for old := range slices.Chunk(r.Params[weight.Offset:], n) {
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

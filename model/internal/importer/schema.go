package importer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/boosters"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// RawInputSchema returns s with the input encoding that the third-party graph g expects.
func RawInputSchema(g *onnxfile.Graph, s *schemas.Schema) (*schemas.Schema, error) {
	trees := slices.ContainsFunc(g.Nodes,
		func(n onnxfile.Node) bool { return strings.HasPrefix(n.Op, "TreeEnsemble") })
	switch {
	case trees:
		return treeInputSchema(s)
	case s.Image != nil:
		return s.WithInputs(schemas.InputsStandard)
	}
	return s.WithInputs(schemas.InputsRaw)
}

func treeInputSchema(s *schemas.Schema) (*schemas.Schema, error) {
	if s.Image != nil {
		return nil, errors.New("trees cannot read images; remove image from the schema")
	}
	return s.WithInputs(schemas.InputsRawNaN)
}

// ForSchema imports a graph that reads a schema's raw values and predicts its label. `t` must hold
// statistics for the schema that RawInputSchema returns. For a boolean label, `positive` names the
// graph's output class that means true. It may be empty.
//
// The graph normally receives a category as its index in the schema. For the columns listed in
// `codes`, the category's name is parsed as a number instead, so the graph receives 205 for the
// category "205".
func ForSchema(
	g *onnxfile.Graph, t *schemas.Statistics, positive string, codes ...string,
) (Result, error) {
	s := t.Schema()
	in := InputOf(s)
	for _, name := range codes {
		if err := in.readAsCodes(name); err != nil {
			return Result{}, err
		}
	}
	in.Numbers = s.LabelColumn().Kind == schemas.Numeric
	// An image model that choir exported already expects pixels scaled to [0, 1], so it needs no
	// rescaling.
	own := g.Producer == "choir"
	if own && s.Image != nil {
		g = dequantisedGraph(g)
	}
	r, err := importAny(g, in)
	if err == nil && s.Image != nil && !own {
		r, err = r.withPixels(s)
	}
	if err == nil && !in.Numbers {
		r, err = r.withLogits(t)
	}
	if err != nil {
		return r, err
	}
	if g.Producer == boosters.Producer && s.LabelColumn().Kind == schemas.Boolean {
		r.Classes = boosterClasses(positive)
	}
	if r, err = r.withLabel(t, positive); err != nil || s.Inputs() != schemas.InputsRaw {
		return r, err
	}
	return r.standardised(t)
}

// InputOf returns the position of each of the schema's feature columns in an input row.
func InputOf(s *schemas.Schema) Input {
	in, at := Input{Shape: s.Input()}, 0
	for i := range s.Columns {
		c := &s.Columns[i]
		if s.Image != nil || c.Name == s.Label || !c.Feature() {
			continue
		}
		column := Column{Name: c.Name, At: at, Width: schemas.WidthOf(s, c),
			Boolean: c.Kind == schemas.Boolean,
			IDs:     c.Kind == schemas.ID || c.Kind == schemas.Text || c.Kind == schemas.Sequence}
		if c.Kind == schemas.ID || c.Kind == schemas.Sequence {
			column.Largest = int(c.Max)
		}
		if c.Kind == schemas.Category && schemas.IsRaw(s) {
			column.Categories = c.Categories
		}
		in.Columns, at = append(in.Columns, column), at+column.Width
	}
	return in
}

func (in Input) readAsCodes(column string) error {
	at := slices.IndexFunc(in.Columns, func(c Column) bool { return c.Name == column })
	if at < 0 || in.Columns[at].Categories == nil {
		return fmt.Errorf("codes: %.80q is not a category column that the model reads", column)
	}
	var numbers []float32
	for _, name := range in.Columns[at].Categories {
		x, err := strconv.ParseFloat(name, 32)
		if err != nil || math.IsInf(x, 0) || math.IsNaN(x) {
			return fmt.Errorf("codes: category %.80q of column %s is not a number", name, column)
		}
		numbers = append(numbers, float32(x))
	}
	in.Columns[at].Numbers = numbers
	return nil
}

// withPixels adapts a network that expects raw pixel values, so that it accepts pixels scaled to
// [0, 1].
func (r Result) withPixels(s *schemas.Schema) (Result, error) {
	low, span, err := pixelRange(s)
	if err != nil {
		return r, err
	}
	channels := r.Spec.Input[len(r.Spec.Input)-1]
	if !r.beginsWithScale() {
		r = r.withFirstScale(channels)
	}
	weight, bias := r.Params[:channels], r.Params[channels:]
	for c, w := range weight {
		weight[c], bias[c] = w*span, bias[c]+w*low
	}
	return r, nil
}

// pixelRange returns the value range of the pixel columns, which must be the same for all of them.
func pixelRange(s *schemas.Schema) (low, span float32, err error) {
	var first *schemas.Column
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Kind != schemas.Numeric || c.Name == s.Label {
			continue
		}
		if first = cmp.Or(first, c); c.Min != first.Min || c.Max != first.Max {
			return 0, 0, fmt.Errorf("pixels %s and %s have different ranges; give all the same min and max",
				first.Name, c.Name)
		}
	}
	// The schema has no numeric pixel columns, so a single column holds the whole image.
	if first == nil {
		return 0, float32(int(1)<<schemas.ImageBits(s) - 1), nil
	}
	return float32(first.Min), float32(first.Max - first.Min), nil
}

// beginsWithScale reports whether the first layer is a frozen scale layer and no other layer reads
// the input.
func (r Result) beginsWithScale() bool {
	first := r.Spec.Layers[0]
	return first.Kind == "scale" && first.Frozen && !slices.ContainsFunc(r.Spec.Layers[1:],
		func(l nn.LayerSpec) bool { return slices.Contains(l.From, "input") })
}

// withFirstScale inserts a frozen identity scale layer between the input and all layers that read
// it.
func (r Result) withFirstScale(channels int) Result {
	layers := []nn.LayerSpec{{Name: r.freeName("pixels"), Kind: "scale", Frozen: true}}
	for i, l := range r.Spec.Layers {
		l.Name, l.From = r.Spec.LayerName(i), slices.Clone(l.From)
		for k, from := range l.From {
			if from == "input" {
				l.From[k] = layers[0].Name
			}
		}
		layers = append(layers, l)
	}
	r.Spec.Layers = layers
	r.Params = slices.Concat(slices.Repeat([]float32{1}, channels), make([]float32, channels), r.Params)
	return r
}

// freeName returns name with underscores appended until it differs from the names of all layers.
func (r Result) freeName(name string) string {
	for slices.ContainsFunc(r.Spec.Layers, func(l nn.LayerSpec) bool { return l.Name == name }) {
		name += "_"
	}
	return name
}

// WithoutSchema imports a graph without a schema. The shape of an example is inferred from the
// graph's inputs.
func WithoutSchema(g *onnxfile.Graph) (Result, error) {
	in, err := ownInput(g)
	if err != nil {
		return Result{}, err
	}
	// A graph that ends in Exp is assumed to be a regression model, such as Poisson regression.
	in.Numbers = len(g.Nodes) > 0 && g.Nodes[len(g.Nodes)-1].Op == "Exp"
	r, err := Import(g, in)
	if err != nil {
		return r, err
	}
	n, err := r.outputs()
	r.Spec.Loss = lossFor(n)
	return r, err
}

func ownInput(g *onnxfile.Graph) (in Input, err error) {
	width := 0
	for _, v := range g.Inputs {
		axes := v.Shape[min(1, len(v.Shape)):]
		switch {
		case v.Shape == nil || slices.Contains(axes, onnxfile.DynamicDim):
			return in, fmt.Errorf("the graph does not declare a fixed shape for input %.80q; specify "+
				"a schema", v.Name)
		case len(axes) == 3 && len(g.Inputs) == 1 && axes[0] <= axes[2]: // channels-first layout
			return Input{Shape: []int{axes[1], axes[2], axes[0]}}, nil
		case len(axes) == 3 && len(g.Inputs) == 1:
			return Input{Shape: axes}, nil
		case len(axes) > 1 || v.Type == onnxfile.String:
			return in, fmt.Errorf("input %.80q is neither a vector of numbers nor an image; specify "+
				"a schema", v.Name)
		}
		c := Column{Name: v.Name, At: width, Width: 1,
			IDs: v.Type == onnxfile.Int64 || v.Type == onnxfile.Int32}
		if len(axes) == 1 {
			c.Width = min(axes[0], nn.MaxWidth+1)
		}
		if in.Columns, width = append(in.Columns, c), width+c.Width; width > nn.MaxWidth {
			return in, fmt.Errorf("the graph reads more than %d values; export a smaller model", nn.MaxWidth)
		}
	}
	in.Shape = []int{width}
	return in, nil
}

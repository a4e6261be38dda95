package importer

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/model/internal/onnxfile"
)

// An operator is a row of the table of operators.
type operator struct {
	least, most int // number of inputs; most is 0 if it equals least
	attributes  attributes
	apply       func(c *call) ([]value, error)
}

const many = -1 // any number of inputs

// attributes are those that an operator may have, by name.
type attributes map[string]attribute

// An attribute has a kind. If its values are listed, each of its elements must be one of them.
type attribute struct {
	kind   onnxfile.Kind
	values []string
}

var (
	anInt  = attribute{kind: onnxfile.AnInt}
	ints   = attribute{kind: onnxfile.AnInts}
	aFloat = attribute{kind: onnxfile.AFloat}
	aFlag  = only(onnxfile.AnInt, "0", "1")
	off    = only(onnxfile.AnInt, "0")
	anAxis = attributes{"axis": anInt}
)

func only(kind onnxfile.Kind, values ...string) attribute { return attribute{kind, values} }

// with returns the attributes of both.
func (a attributes) with(more attributes) attributes {
	all := maps.Clone(a)
	maps.Copy(all, more)
	return all
}

// A call is a node with the values of its inputs. Those that are left out are not known.
type call struct {
	*builder
	*onnxfile.Node
	args []value
}

// one adapts an operator with one output.
func one(apply func(c *call) (value, error)) func(c *call) ([]value, error) {
	return func(c *call) ([]value, error) {
		v, err := apply(c)
		return []value{v}, err
	}
}

// operators is the table of operators, by their qualified names.
var operators = map[string]operator{
	"Gemm": {2, 3, attributes{"alpha": aFloat, "beta": aFloat, "transA": off, "transB": aFlag},
		one(gemm)},
	"MatMul": {2, 0, nil, one(matMul)},
	"Einsum": {1, many, attributes{"equation": {kind: onnxfile.AString}}, composed(einsum)},
	"Conv":   {2, 3, windowAttributes.with(attributes{"group": anInt}), one(conv)},

	"MaxPool": {1, 0, windowAttributes.with(attributes{"ceil_mode": aFlag, "storage_order": aFlag}),
		one(pool)},
	"AveragePool": {1, 0,
		windowAttributes.with(attributes{"ceil_mode": aFlag, "count_include_pad": aFlag}), one(pool)},
	"GlobalAveragePool": {1, 0, nil, one(globalAveragePool)},

	"ReduceMean":      reduction((*formula).mean),
	"ReduceSum":       reduction((*formula).sum),
	"ReduceSumSquare": reduction((*formula).sumOfSquares),
	"ReduceL1":        reduction((*formula).sumOfSizes),
	"ReduceL2":        reduction((*formula).length),
	"ReduceMax":       reduction((*formula).largest),
	"ReduceMin":       reduction((*formula).smallest),

	"LSTM": {3, 8, recurrentAttributes.with(attributes{"input_forget": off}), recurrent},
	"GRU":  {3, 6, recurrentAttributes.with(attributes{"linear_before_reset": aFlag}), recurrent},
	"RNN":  {3, 6, recurrentAttributes, recurrent},

	"BatchNormalization": {5, 0, attributes{"epsilon": aFloat, "momentum": aFloat,
		"training_mode": off, "spatial": only(onnxfile.AnInt, "1")}, one(batchNorm)},
	"LayerNormalization": {2, 3, attributes{"axis": anInt, "epsilon": aFloat, "stash_type": anInt},
		one(layerNorm)},

	"Relu":        {1, 0, nil, one(activate("relu"))},
	"Sigmoid":     {1, 0, nil, one(activate("sigmoid"))},
	"Tanh":        {1, 0, nil, one(activate("tanh"))},
	"HardSwish":   {1, 0, nil, one(activate("hardswish"))},
	"HardSigmoid": {1, 0, attributes{"alpha": aFloat, "beta": aFloat}, ofFloats(hardSigmoid)},
	"LeakyRelu":   {1, 0, attributes{"alpha": aFloat}, ofFloats(leakyReLU)},
	"PRelu":       {2, 0, nil, ofFloats(parametricReLU)},
	"Elu":         {1, 0, attributes{"alpha": aFloat}, ofFloats(elu)},
	"Selu":        {1, 0, attributes{"alpha": aFloat, "gamma": aFloat}, ofFloats(elu)},
	"Softplus":    {1, 0, nil, ofFloats(softplus)},
	"Gelu": {1, 0, attributes{"approximate": only(onnxfile.AString, "none", "tanh")},
		ofFloats(gelu)},
	"Clip":       {1, 3, attributes{"min": aFloat, "max": aFloat}, composed(clip)},
	"Softmax":    {1, 0, anAxis, ofFloats(softmax)},
	"LogSoftmax": {1, 0, anAxis, ofFloats(softmax)},

	"Exp":        {1, 0, nil, function("exp", math.Exp)},
	"Log":        {1, 0, nil, function("log", math.Log)},
	"Sqrt":       {1, 0, nil, function("sqrt", math.Sqrt)},
	"Erf":        {1, 0, nil, function("erf", math.Erf)},
	"Reciprocal": {1, 0, nil, function("reciprocal", func(x float64) float64 { return 1 / x })},
	"Neg":        {1, 0, nil, composed(negate)},
	"Abs":        {1, 0, nil, composed(absolute)},
	"Pow":        {2, 0, nil, ofFloats(power)},
	"Sum":        {1, many, nil, ofMany((*formula).add)},
	"Max":        {1, many, nil, ofMany((*formula).max)},
	"Min":        {1, many, nil, ofMany((*formula).min)},

	"Equal":          {2, 0, nil, composed(compare)},
	"Greater":        {2, 0, nil, composed(compare)},
	"GreaterOrEqual": {2, 0, nil, composed(compare)},
	"Less":           {2, 0, nil, composed(compare)},
	"LessOrEqual":    {2, 0, nil, composed(compare)},
	"Not":            {1, 0, nil, composed(not)},
	"And":            {2, 0, nil, ofMany((*formula).mul)},
	"Or":             {2, 0, nil, ofMany((*formula).max)},
	"Where":          {3, 0, nil, composed(choose)},

	"Add": {2, 0, nil, one(arithmetic)},
	"Sub": {2, 0, nil, one(arithmetic)},
	"Mul": {2, 0, nil, one(arithmetic)},
	"Div": {2, 0, nil, one(arithmetic)},

	"Identity":  {1, 0, nil, one(func(c *call) (value, error) { return c.args[0], nil })},
	"Dropout":   {1, 3, attributes{"ratio": aFloat, "seed": anInt}, one(dropout)},
	"Cast":      {1, 0, attributes{"to": anInt, "saturate": aFlag}, one(cast)},
	"CastLike":  {2, 0, attributes{"saturate": aFlag}, one(castLike)},
	"Reshape":   {2, 0, attributes{"allowzero": aFlag}, one(reshape)},
	"Flatten":   {1, 0, anAxis, one(flatten)},
	"Squeeze":   {1, 2, attributes{"axes": ints}, one(squeeze)},
	"Unsqueeze": {1, 2, attributes{"axes": ints}, one(unsqueeze)},
	"Transpose": {1, 0, attributes{"perm": ints}, one(transpose)},
	"Expand":    {2, 0, nil, one(expand)},
	"Concat":    {1, many, anAxis, one(concat)},
	"Gather":    {2, 0, anAxis, one(gather)},
	"GatherND":  {2, 0, attributes{"batch_dims": off}, one(gatherND)},
	"Slice":     {3, 5, nil, one(slice)},
	"Split":     {1, 2, attributes{"axis": anInt, "split": ints, "num_outputs": anInt}, split},

	"SplitToSequence": {2, 0, attributes{"axis": anInt, "keepdims": aFlag}, one(splitToSequence)},
	"SequenceAt":      {2, 0, nil, one(sequenceAt)},

	"Shape":           {1, 0, attributes{"start": anInt, "end": anInt}, one(shapeOf)},
	"ConstantOfShape": {1, 0, attributes{"value": {kind: onnxfile.ATensor}}, one(constantOfShape)},
}

// The versions of the standard operators whose meaning is known here.
const oldestOpset, newestOpset = 7, 25

// qualified returns a node's operator, behind its domain and a dot unless it is a standard one.
func qualified(n *onnxfile.Node) string {
	if n.Domain == "" {
		return n.Op
	}
	return n.Domain + "." + n.Op
}

// faults lists what is unsupported about a node.
func faults(n *onnxfile.Node, opset int64) (list []string) {
	op, known := operators[qualified(n)]
	switch {
	case !known:
		return []string{printable(qualified(n))}
	case n.Domain == "" && (opset > newestOpset || opset < oldestOpset && n.Op != "Identity"):
		return []string{fmt.Sprintf("those of opset %d, not %d to %d", opset, oldestOpset, newestOpset)}
	}
	for name, a := range n.Attributes {
		want, known := op.attributes[name]
		if !known || want.kind != a.Kind {
			list = append(list, n.Op+" with "+printable(name))
		} else if bad, found := want.other(a); found {
			list = append(list, n.Op+" with "+name+" "+printable(bad))
		}
	}
	return list
}

// other finds an element of a that is not among the allowed values.
func (want attribute) other(a onnxfile.Attribute) (element string, found bool) {
	if want.values == nil {
		return "", false
	}
	for _, n := range a.Ints {
		if s := fmt.Sprint(n); !slices.Contains(want.values, s) {
			return s, true
		}
	}
	for _, s := range a.Strings {
		if !slices.Contains(want.values, s) {
			return s, true
		}
	}
	return "", false
}

// printable shortens a text from the file, and escapes what could disturb a terminal.
func printable(s string) string {
	quoted := fmt.Sprintf("%.60q", s)
	return quoted[1 : len(quoted)-1]
}

package importer

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/model/internal/onnxfile"
)

// An operator describes a supported ONNX operator: its inputs, its attributes and the function that
// imports it.
type operator struct {
	minInputs, maxInputs int // If maxInputs is 0, the operator takes exactly minInputs inputs.
	attributes           attributes
	apply                func(c *call) ([]value, error)
}

// variadic is the maxInputs of an operator that accepts any number of inputs.
const variadic = -1

// attributes lists the attributes that an operator may have, by name.
type attributes map[string]attribute

// An attribute describes what an ONNX attribute must look like. `kind` is its required type. If
// `values` is not nil, it lists the allowed values for each element of the attribute.
type attribute struct {
	kind   onnxfile.Kind
	values []string
}

var (
	intAttr   = attribute{kind: onnxfile.KindInt}
	intsAttr  = attribute{kind: onnxfile.KindInts}
	floatAttr = attribute{kind: onnxfile.KindFloat}
	boolAttr  = oneOf(onnxfile.KindInt, "0", "1")
	falseAttr = oneOf(onnxfile.KindInt, "0")
	axisAttr  = attributes{"axis": intAttr}
)

func oneOf(kind onnxfile.Kind, values ...string) attribute { return attribute{kind, values} }

// with returns a new map that holds the attributes of both maps.
func (a attributes) with(more attributes) attributes {
	all := maps.Clone(a)
	maps.Copy(all, more)
	return all
}

// A call is a node of the ONNX graph together with the values of its inputs (args). If an optional
// input is omitted, its entry in args is the zero value.
type call struct {
	*builder
	*onnxfile.Node
	args []value
}

// singleOutput wraps a function that returns one value, so that it fits operator.apply, which
// returns a slice of outputs.
func singleOutput(apply func(c *call) (value, error)) func(c *call) ([]value, error) {
	return func(c *call) ([]value, error) {
		v, err := apply(c)
		return []value{v}, err
	}
}

// operators lists the supported operators by qualified name.
var operators = map[string]operator{
	"Gemm": {2, 3, attributes{"alpha": floatAttr, "beta": floatAttr, "transA": falseAttr,
		"transB": boolAttr},
		singleOutput(gemm)},
	"MatMul": {2, 0, nil, singleOutput(matMul)},
	"Einsum": {1, variadic, attributes{"equation": {kind: onnxfile.KindString}}, formulaOp(einsum)},
	"Conv":   {2, 3, windowAttributes.with(attributes{"group": intAttr}), singleOutput(conv)},

	"MaxPool": {1, 0, windowAttributes.with(attributes{"ceil_mode": boolAttr,
		"storage_order": boolAttr}),
		singleOutput(pool)},
	"AveragePool": {1, 0,
		windowAttributes.with(attributes{"ceil_mode": boolAttr, "count_include_pad": boolAttr}),
		singleOutput(pool)},
	"GlobalAveragePool": {1, 0, nil, singleOutput(globalAveragePool)},

	"ReduceMean":      reduction((*formula).mean),
	"ReduceSum":       reduction((*formula).sum),
	"ReduceSumSquare": reduction((*formula).sumOfSquares),
	"ReduceL1":        reduction((*formula).l1Norm),
	"ReduceL2":        reduction((*formula).l2Norm),
	"ReduceMax":       reduction((*formula).reduceMax),
	"ReduceMin":       reduction((*formula).reduceMin),

	"LSTM": {3, 8, recurrentAttributes.with(attributes{"input_forget": falseAttr}), recurrent},
	"GRU":  {3, 6, recurrentAttributes.with(attributes{"linear_before_reset": boolAttr}), recurrent},
	"RNN":  {3, 6, recurrentAttributes, recurrent},

	"BatchNormalization": {5, 0, attributes{"epsilon": floatAttr, "momentum": floatAttr,
		"training_mode": falseAttr, "spatial": oneOf(onnxfile.KindInt, "1")}, singleOutput(batchNorm)},
	"LayerNormalization": {2, 3, attributes{"axis": intAttr, "epsilon": floatAttr,
		"stash_type": intAttr},
		singleOutput(layerNorm)},

	"Relu":      {1, 0, nil, singleOutput(activate("relu"))},
	"Sigmoid":   {1, 0, nil, singleOutput(activate("sigmoid"))},
	"Tanh":      {1, 0, nil, singleOutput(activate("tanh"))},
	"HardSwish": {1, 0, nil, singleOutput(activate("hardswish"))},
	"HardSigmoid": {1, 0, attributes{"alpha": floatAttr, "beta": floatAttr},
		unaryFloatOp(hardSigmoid)},
	"LeakyRelu": {1, 0, attributes{"alpha": floatAttr}, unaryFloatOp(leakyReLU)},
	"PRelu":     {2, 0, nil, unaryFloatOp(parametricReLU)},
	"Elu":       {1, 0, attributes{"alpha": floatAttr}, unaryFloatOp(elu)},
	"Selu":      {1, 0, attributes{"alpha": floatAttr, "gamma": floatAttr}, unaryFloatOp(elu)},
	"Softplus":  {1, 0, nil, unaryFloatOp(softplus)},
	"Gelu": {1, 0, attributes{"approximate": oneOf(onnxfile.KindString, "none", "tanh")},
		unaryFloatOp(gelu)},
	"Clip":       {1, 3, attributes{"min": floatAttr, "max": floatAttr}, formulaOp(clip)},
	"Softmax":    {1, 0, axisAttr, unaryFloatOp(softmax)},
	"LogSoftmax": {1, 0, axisAttr, unaryFloatOp(softmax)},

	"Exp":        {1, 0, nil, activationOp("exp", math.Exp)},
	"Log":        {1, 0, nil, activationOp("log", math.Log)},
	"Sqrt":       {1, 0, nil, activationOp("sqrt", math.Sqrt)},
	"Erf":        {1, 0, nil, activationOp("erf", math.Erf)},
	"Reciprocal": {1, 0, nil, activationOp("reciprocal", func(x float64) float64 { return 1 / x })},
	"Neg":        {1, 0, nil, formulaOp(negate)},
	"Abs":        {1, 0, nil, formulaOp(absolute)},
	"Pow":        {2, 0, nil, unaryFloatOp(power)},
	"Sum":        {1, variadic, nil, variadicOp((*formula).add)},
	"Max":        {1, variadic, nil, variadicOp((*formula).max)},
	"Min":        {1, variadic, nil, variadicOp((*formula).min)},

	"Equal":          {2, 0, nil, formulaOp(compare)},
	"Greater":        {2, 0, nil, formulaOp(compare)},
	"GreaterOrEqual": {2, 0, nil, formulaOp(compare)},
	"Less":           {2, 0, nil, formulaOp(compare)},
	"LessOrEqual":    {2, 0, nil, formulaOp(compare)},
	"Not":            {1, 0, nil, formulaOp(not)},
	"And":            {2, 0, nil, variadicOp((*formula).mul)},
	"Or":             {2, 0, nil, variadicOp((*formula).max)},
	"Where":          {3, 0, nil, formulaOp(whereOp)},

	"Add": {2, 0, nil, singleOutput(arithmetic)},
	"Sub": {2, 0, nil, singleOutput(arithmetic)},
	"Mul": {2, 0, nil, singleOutput(arithmetic)},
	"Div": {2, 0, nil, singleOutput(arithmetic)},

	"Identity":  {1, 0, nil, singleOutput(func(c *call) (value, error) { return c.args[0], nil })},
	"Dropout":   {1, 3, attributes{"ratio": floatAttr, "seed": intAttr}, singleOutput(dropout)},
	"Cast":      {1, 0, attributes{"to": intAttr, "saturate": boolAttr}, singleOutput(cast)},
	"CastLike":  {2, 0, attributes{"saturate": boolAttr}, singleOutput(castLike)},
	"Reshape":   {2, 0, attributes{"allowzero": boolAttr}, singleOutput(reshape)},
	"Flatten":   {1, 0, axisAttr, singleOutput(flatten)},
	"Squeeze":   {1, 2, attributes{"axes": intsAttr}, singleOutput(squeeze)},
	"Unsqueeze": {1, 2, attributes{"axes": intsAttr}, singleOutput(unsqueeze)},
	"Transpose": {1, 0, attributes{"perm": intsAttr}, singleOutput(transpose)},
	"Expand":    {2, 0, nil, singleOutput(expand)},
	"Concat":    {1, variadic, axisAttr, singleOutput(concat)},
	"Gather":    {2, 0, axisAttr, singleOutput(gather)},
	"GatherND":  {2, 0, attributes{"batch_dims": falseAttr}, singleOutput(gatherND)},
	"Slice":     {3, 5, nil, singleOutput(slice)},
	"Split":     {1, 2, attributes{"axis": intAttr, "split": intsAttr, "num_outputs": intAttr}, split},

	"SplitToSequence": {2, 0, attributes{"axis": intAttr, "keepdims": boolAttr},
		singleOutput(splitToSequence)},
	"SequenceAt": {2, 0, nil, singleOutput(sequenceAt)},

	"Shape": {1, 0, attributes{"start": intAttr, "end": intAttr}, singleOutput(shapeOf)},
	"ConstantOfShape": {1, 0, attributes{"value": {kind: onnxfile.KindTensor}},
		singleOutput(constantOfShape)},
}

// The range of supported opset versions for the standard ONNX domain.
const oldestOpset, newestOpset = 7, 25

// qualifiedName returns the name of a node's operator. Outside the standard domain, the name is
// prefixed with the domain and a dot.
func qualifiedName(n *onnxfile.Node) string {
	if n.Domain == "" {
		return n.Op
	}
	return n.Domain + "." + n.Op
}

// unsupportedFeatures lists the reasons why an ONNX node cannot be imported: an unsupported
// operator, opset or attribute. It returns nil if the node is supported.
func unsupportedFeatures(n *onnxfile.Node, opset int64) (list []string) {
	op, known := operators[qualifiedName(n)]
	switch {
	case !known:
		return []string{sanitise(qualifiedName(n))}
	case n.Domain == "" && (opset > newestOpset || opset < oldestOpset && n.Op != "Identity"):
		return []string{fmt.Sprintf("all operators of opset %d (only opsets %d to %d are supported)",
			opset, oldestOpset, newestOpset)}
	}
	for name, a := range n.Attributes {
		want, known := op.attributes[name]
		if !known || want.kind != a.Kind {
			list = append(list, n.Op+" with "+sanitise(name))
		} else if bad, found := want.firstDisallowed(a); found {
			list = append(list, n.Op+" with "+name+" "+sanitise(bad))
		}
	}
	return list
}

// firstDisallowed returns the first element of a that is not among the allowed values.
func (want attribute) firstDisallowed(a onnxfile.Attribute) (element string, found bool) {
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

// sanitise truncates a string from the file and escapes characters that could affect a terminal.
func sanitise(s string) string {
	quoted := fmt.Sprintf("%.60q", s)
	return quoted[1 : len(quoted)-1]
}

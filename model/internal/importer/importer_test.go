package importer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"choir.example/model/internal/onnxfile"
)

// sketch builds a graph by hand. Its input is x, and its output is that of the last node.
type sketch struct {
	*onnxfile.Graph
	in Input
}

func newSketch(shape ...int) *sketch {
	declared := slices.Concat([]int{onnxfile.DynamicDim}, shape)
	if len(shape) == 3 {
		declared = []int{onnxfile.DynamicDim, shape[2], shape[0], shape[1]}
	}
	return &sketch{&onnxfile.Graph{Opsets: map[string]int64{"": 20},
		Inputs:    []onnxfile.Value{{Name: "x", Type: onnxfile.Float, Shape: declared}},
		Constants: map[string]*onnxfile.Tensor{}}, Input{Shape: shape}}
}

// set holds attributes: ints, float64s, strings and lists of int64.
type set map[string]any

// op adds a node to the graph. Each argument is an input name, a constant or a set of attributes.
func (s *sketch) op(op string, args ...any) string {
	out := fmt.Sprint("v", len(s.Nodes))
	n := onnxfile.Node{Op: op, Outputs: []string{out}, Attributes: map[string]onnxfile.Attribute{}}
	for _, arg := range args {
		switch arg := arg.(type) {
		case string:
			n.Inputs = append(n.Inputs, arg)
		case *onnxfile.Tensor:
			name := fmt.Sprint("c", len(s.Constants))
			s.Constants[name], n.Inputs = arg, append(n.Inputs, name)
		case set:
			for name, v := range arg {
				n.Attributes[name] = attributeOf(v)
			}
		}
	}
	s.Nodes, s.Outputs = append(s.Nodes, n), []onnxfile.Value{{Name: out}}
	return out
}

func attributeOf(v any) onnxfile.Attribute {
	switch v := v.(type) {
	case int:
		return onnxfile.Attribute{Kind: onnxfile.KindInt, Ints: []int64{int64(v)}}
	case float64:
		return onnxfile.Attribute{Kind: onnxfile.KindFloat, Floats: []float32{float32(v)}}
	case string:
		return onnxfile.Attribute{Kind: onnxfile.KindString, Strings: []string{v}}
	}
	return onnxfile.Attribute{Kind: onnxfile.KindInts, Ints: v.([]int64)}
}

func filledWith(x float32, shape ...int) *onnxfile.Tensor {
	return &onnxfile.Tensor{Type: onnxfile.Float, Shape: shape,
		Floats: slices.Repeat([]float32{x}, size(shape))}
}

func ones(shape ...int) *onnxfile.Tensor { return filledWith(1, shape...) }

func listOf(list ...int64) *onnxfile.Tensor {
	return &onnxfile.Tensor{Type: onnxfile.Int64, Shape: []int{len(list)}, Ints: list}
}

func (s *sketch) refused(t *testing.T, want string) {
	t.Helper()
	if _, err := Import(s.Graph, s.in); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want one with %q", err, want)
	}
}

func TestOneErrorNamesAllUnsupportedOperators(t *testing.T) {
	s := newSketch(4, 4, 1)
	x := s.op("Conv", "x", ones(1, 1, 1, 1), set{"dilations": []int64{2, 2}, "group": 1.})
	s.op("Cos", x) // an unused output
	x = s.op("Where", s.op("Sin", s.op("Sin", x)), x, s.op("Relu", x, set{"slope\x1b": 1}))
	x = s.op("Sum", x, s.op("Pow", "x", filledWith(.3)), s.op("ReduceSum", "x"))
	s.op("Relu", x)
	s.Nodes[len(s.Nodes)-1].Domain = "com.example"
	s.refused(t, `unsupported operators: Conv with dilations 2 (1), Conv with group (1), `+
		`Relu with slope\x1b (1), Sin (2), com.example.Relu (1); `+
		`Pow node "v6": the exponent 0.3 is not supported; `+
		`ReduceSum node "v7": an operation along the batch axis is not supported; change the model`)
}

func TestAttentionIsRefusedByItsName(t *testing.T) {
	s := newSketch(3, 2)
	scores := s.op("MatMul", "x", s.op("Transpose", "x", set{"perm": []int64{0, 2, 1}}))
	s.op("MatMul", s.op("Softmax", s.op("Div", scores, s.op("Mod", ones(), ones()))), "x")
	s.refused(t, "unsupported operators: Mod (1), attention (1); choir cannot import attention "+
		"layers; distil a student from the model's predictions with --teacher-outputs")
}

func TestWhatNoLayerExpressesIsRefused(t *testing.T) {
	lstm := func(s *sketch, more ...any) {
		x := s.op("Unsqueeze", "x", listOf(0))
		s.op("LSTM", append([]any{x, ones(1, 4, 4), ones(1, 4, 1)}, more...)...)
	}
	for want, build := range map[string]func(s *sketch){
		"Gemm with transA 1": func(s *sketch) {
			s.op("Gemm", "x", ones(4, 4), set{"transA": 1})
		},
		"instead of constant weights": func(s *sketch) { s.op("Gemm", "x", "x") },
		"non-finite constant": func(s *sketch) {
			s.op("Max", "x", filledWith(float32(math.Inf(1))))
		},
		"may round it differently": func(s *sketch) {
			s.op("Less", s.op("Div", "x", filledWith(3)), ones())
		},
		"the equation":                  func(s *sketch) { s.op("Einsum", "x", set{"equation": "ii->i"}) },
		"cannot be multiplied":          func(s *sketch) { s.op("MatMul", "x", ones(3, 4)) },
		"not finite":                    func(s *sketch) { s.op("Div", "x", filledWith(0, 4)) },
		"model.eval()":                  func(s *sketch) { s.op("Dropout", "x", ones(), listOf(1)) },
		"along the batch axis":          func(s *sketch) { s.op("ReduceMean", "x") },
		"mixes the rows":                func(s *sketch) { s.op("Reshape", "x", listOf(-1, 2)) },
		"using the batch size":          func(s *sketch) { s.op("Cast", s.op("Shape", "x"), set{"to": 1}) },
		"casting a value to an integer": func(s *sketch) { s.op("Cast", "x", set{"to": 7}) },
		"initial state":                 func(s *sketch) { lstm(s, "", "", ones(1, 1, 1)) },
		"length for each":               func(s *sketch) { lstm(s, "", listOf(1)) },
		"direction reverse":             func(s *sketch) { lstm(s, set{"direction": "reverse"}) },
		"LSTM with clip":                func(s *sketch) { lstm(s, set{"clip": 1.}) },
		"opset 99":                      func(s *sketch) { s.op("Relu", "x"); s.Opsets[""] = 99 },
		"missing from the file":         func(s *sketch) { s.op("Relu", "v0") },
		"outputs its input unchanged":   func(s *sketch) { s.op("Identity", "x") },
		"expects 4 " +
			"input values": func(s *sketch) { s.op("Relu", "x"); s.in.Shape = []int{5} },
		"add image to the schema": func(s *sketch) {
			s.op("Conv", s.op("Reshape", "x", listOf(-1, 1, 2, 2)), ones(1, 1, 1, 1))
		},
	} {
		s := newSketch(4)
		build(s)
		s.refused(t, want)
	}
}

func TestWindowsThatChoirLacksAreRefused(t *testing.T) {
	two, three := []int64{2, 2}, []int64{3, 3}
	for want, args := range map[string][]any{
		"kernel_shape [1 3]": {"Conv", ones(1, 2, 1, 3)},
		"strides [1 2]":      {"Conv", ones(1, 2, 1, 1), set{"strides": []int64{1, 2}}},
		"pads [0 0 1 1]":     {"Conv", ones(1, 2, 2, 2), set{"auto_pad": "SAME_UPPER"}},
		"runtimes disagree on the result": {"AveragePool",
			set{"kernel_shape": []int64{1, 1}, "strides": []int64{4, 4}, "auto_pad": "SAME_UPPER"}},
		"do not match":      {"Conv", ones(2, 1, 1, 1)},
		"has 3 values":      {"Conv", ones(2, 2, 1, 1), ones(3)},
		"ceil_mode":         {"MaxPool", set{"kernel_shape": three, "strides": two, "ceil_mode": 1}},
		"count_include_pad": {"AveragePool", set{"kernel_shape": three, "pads": []int64{1, 1, 1, 1}}},
	} {
		s := newSketch(4, 4, 2)
		s.op(args[0].(string), append([]any{"x"}, args[1:]...)...)
		s.refused(t, want)
	}
	s := newSketch(4, 4, 2)
	s.op("Conv", s.op("Transpose", "x", set{"perm": []int64{0, 1, 3, 2}}), ones(1, 2, 3, 3))
	s.refused(t, "transposing")
	s.in.Shape = []int{2, 8, 2}
	s.refused(t, "does not match the shape [2 8 2] of the schema")
}

func TestABiasThatTheExporterLostIsNoticed(t *testing.T) {
	s := newSketch(2, 2, 1)
	s.Constants["x_bias"] = ones(2)
	s.op("Concat", s.op("Conv", "x", ones(2, 1, 1, 1), "x_bias"),
		s.op("Conv", "x", ones(2, 1, 1, 1), "x_bias"), set{"axis": 1})
	s.op("GlobalAveragePool", "v2")
	s.refused(t, "optimize=False")
	s.Constants["x_bias"] = filledWith(0, 3)
	if _, err := Import(s.Graph, s.in); err != nil {
		t.Errorf("before training: %v", err)
	}
}

func TestFoldingIsBounded(t *testing.T) {
	for name, build := range map[string]func(s *sketch) string{
		"filled":   func(s *sketch) string { return s.op("ConstantOfShape", listOf(1<<26, 1<<26)) },
		"expanded": func(s *sketch) string { return s.op("Expand", ones(), listOf(1<<26)) },
		"repeated": func(s *sketch) string { return s.op("Expand", "x", listOf(1<<26, 1, 4)) },
		"outer":    func(s *sketch) string { return s.op("Add", ones(1<<14, 1), ones(1<<14)) },
		"doubled": func(s *sketch) string {
			x := s.op("Identity", ones(1))
			for range 60 {
				x = s.op("Concat", x, x, set{"axis": 0})
			}
			return x
		},
		"long": func(s *sketch) string {
			x := s.op("ConstantOfShape", listOf(1<<18))
			for range 1000 {
				x = s.op("Add", x, x)
			}
			return x
		},
	} {
		s := newSketch(4)
		s.op("Add", "x", build(s))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s.refused(t, "too many values")
		runtime.ReadMemStats(&after)
		if after.TotalAlloc-before.TotalAlloc > 64<<20 {
			t.Errorf("%s: allocated %d bytes", name, after.TotalAlloc-before.TotalAlloc)
		}
	}
}

func TestInputsAreMatchedByNameOrElseInOrder(t *testing.T) {
	s := newSketch(1)
	s.Inputs = append(s.Inputs, s.Inputs[0])
	s.Inputs[1].Name, s.in.Shape = "y", []int{2}
	s.op("Add", s.op("Mul", "x", filledWith(10)), "y")
	for columns, want := range map[string]float64{"xy": 12, "yx": 21, "yzx": 31, "ab": 12} {
		s.in = Input{Shape: []int{len(columns)}}
		for at, name := range columns {
			s.in.Columns = append(s.in.Columns, Column{Name: string(name), At: at, Width: 1})
		}
		r, err := Import(s.Graph, s.in)
		if err != nil {
			t.Fatal(err)
		}
		if got := predict(t, r, []float32{1, 2, 3}[:len(columns)]); got[0] != want {
			t.Errorf("columns %s: %v, want %v", columns, got, want)
		}
	}
	s.in = Input{Shape: []int{2},
		Columns: []Column{{Name: "y", Width: 1}, {Name: "b", At: 1, Width: 1}}}
	s.refused(t, "name all of the graph's inputs")
	s.refused(t, `has no columns for the model's inputs ["x"]; add a feature`)
	s.in = Input{Shape: []int{1}, Columns: []Column{{Name: "x", Width: 1}}}
	s.refused(t, `has no columns for the model's inputs ["y"]; add a feature`)
}

func TestIDsMayComeAsFloats(t *testing.T) {
	s := newSketch(2)
	s.in.Columns = []Column{{Name: "x", Width: 1}, {Name: "id", At: 1, Width: 1, IDs: true}}
	id := s.op("Cast", s.op("Gather", "x", listOf(1), set{"axis": 1}), set{"to": 7})
	table := ones(2, 1)
	table.Floats = []float32{5, 7}
	s.op("Gather", table, id)
	r, err := Import(s.Graph, s.in)
	if err != nil {
		t.Fatal(err)
	}
	if got := predict(t, r, []float32{1, 0, 0, 1}); !slices.Equal(got, []float64{5, 7}) {
		t.Errorf("got %v, want the rows 0 and 1", got)
	}
}

func TestNumbersKeepAFinalSigmoid(t *testing.T) {
	s := newSketch(1)
	s.op("Sigmoid", s.op("MatMul", "x", ones(1, 1)))
	s.in.Numbers = true
	r, err := Import(s.Graph, s.in)
	if err != nil || r.Removed != "" || math.Abs(predict(t, r, []float32{0})[0]-.5) > 1e-6 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLayersAreFusedAndKeepTheirNames(t *testing.T) {
	for network, want := range map[string]string{
		"perceptron": "frozen scale, 1 dense relu, 5 dense, 6 layernorm, activation tanh, " +
			"8 scale, 9 dense",
		"cnn": "frozen scale, 1 conv relu, maxpool, 4 conv, avgpool, activation relu, flatten, " +
			"8 dense",
	} {
		for _, name := range exports(network) {
			if got := outline(t, name); got != want {
				t.Errorf("%s has the layers\n%s, want\n%s", name, got, want)
			}
		}
	}
	for name, want := range map[string]string{
		"blocks-legacy": "3.conv.1.0 conv relu6, 3.conv.2 conv, add, activation hardswish, " +
			"globalpool, 5.fc1 dense relu, 5.fc2 dense hardsigmoid, multiply",
		"blocks-dynamo":      "concat, shuffle, channels, channels, 7.branch2.0 conv relu",
		"recommender-legacy": "user embedding, item embedding, concat, lstm lstm, out dense",
		"gru-legacy":         "item embedding, cell gru, user embedding",
	} {
		if got := outline(t, name); !strings.Contains(got, want) {
			t.Errorf("%s has the layers\n%s, want among them\n%s", name, got, want)
		}
	}
}

// outline lists the layers of an imported graph, including the names of layers that have
// parameters.
func outline(t *testing.T, name string) string {
	g, want := readGraph(t, "testdata/networks/"+name+".onnx")
	r, err := Import(g, want.Input)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := Import(g, want.Input); !reflect.DeepEqual(r, again) {
		t.Error("a second import differs")
	}
	var layers []string
	for i, l := range r.Spec.Layers {
		if l.Frozen {
			l.Name = "frozen"
		} else if l.Name == fmt.Sprint(l.Kind, i+1) {
			l.Name = ""
		}
		layers = append(layers, strings.TrimSpace(l.Name+" "+l.Kind+" "+l.Activation))
	}
	return strings.Join(layers, ", ")
}

// FuzzImport mutates a file, and then also the attributes, constants and connections of its parsed
// graph, because a mutated file rarely gets past the parser.
func FuzzImport(f *testing.F) {
	paths, _ := filepath.Glob("testdata/[nos]*/*.onnx")
	var inputs []Input
	for i, path := range paths {
		_, want := readGraph(f, path)
		file, _ := os.ReadFile(path)
		inputs = append(inputs, want.Input)
		f.Add(file, uint8(i), []byte{byte(i), byte(i), 1, 2})
	}
	f.Fuzz(func(t *testing.T, file []byte, input uint8, changes []byte) {
		g, err := onnxfile.Read(file, os.DirFS("testdata/networks"))
		if err != nil || len(g.Nodes) == 0 {
			return
		}
		for ; len(changes) >= 4; changes = changes[4:] {
			change(g, int(changes[0]), int(changes[1]), int(changes[2]), int(int8(changes[3])))
		}
		in := inputs[int(input)%len(inputs)]
		r, err := Import(g, in)
		if errors.Is(err, errMismatch) {
			t.Fatal(err)
		}
		if err == nil {
			predict(t, r, make([]float32, size(in.Shape)))
		}
	})
}

func change(g *onnxfile.Graph, node, how, which, to int) {
	n, other := &g.Nodes[node%len(g.Nodes)], g.Nodes[(to+128)%len(g.Nodes)]
	op := operators[n.Op]
	switch input := which % max(1, len(n.Inputs)); {
	case how%6 == 0:
		names := slices.Sorted(maps.Keys(operators))
		n.Op, n.Attributes = names[which%len(names)], map[string]onnxfile.Attribute{}
	case how%6 == 1 && len(op.attributes) > 0:
		name := slices.Sorted(maps.Keys(op.attributes))[which%len(op.attributes)]
		if kind := op.attributes[name].kind; kind == onnxfile.KindInt || kind == onnxfile.KindInts {
			n.Attributes[name] = onnxfile.Attribute{Kind: kind,
				Ints: slices.Repeat([]int64{int64(to)}, 1+how/64)}
		}
	case how%6 == 2 || len(n.Inputs) == 0:
		n.Inputs = append(n.Inputs[:input], other.Outputs[0])
	case how%6 == 3:
		n.Inputs[input] = other.Outputs[0]
	case how%6 == 4 && len(other.Inputs) > 0:
		n.Inputs[input] = other.Inputs[len(other.Inputs)-1]
	default:
		if t := g.Constants[n.Inputs[input]]; t != nil && len(t.Ints) > 0 {
			t.Ints[how/6%len(t.Ints)] = int64(to)
		}
	}
}

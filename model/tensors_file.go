package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// ReadTensors returns the network's parameters from a safetensors file of another program, such as
// save_file of safetensors.torch. The file has exactly the network's tensors, as float32 with their
// outputs first. They have the same names as in our files, or shapes that tell them apart.
// Convolutions are in PyTorch's order, unless the file has our metadata or only our order fits
// their shapes.
func (n *Network) ReadTensors(file []byte) ([]float32, error) {
	given, err := readTensors(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	named, err := n.named(given, Tensor.fileShape)
	if metadataOf(file)["choir"] == "" && slices.ContainsFunc(n.Tensors(), isFilter) {
		if theirs, unfit := n.named(given, torchShape); unfit == nil && n.hasTorchShapes(theirs) {
			named, err = theirs, n.channelsLast(theirs)
		} else if err != nil {
			err = cmp.Or(unfit, err)
		}
	}
	if err != nil {
		return nil, err
	}
	params, _, err := n.fromFile(named)
	return params, err
}

func isFilter(t Tensor) bool { return len(t.fileShape()) == 4 }

// torchShape returns the shape that a tensor has in PyTorch.
func torchShape(t Tensor) []int {
	s := t.fileShape()
	if isFilter(t) {
		return []int{s[0], s[3], s[2], s[1]}
	}
	return s
}

func (n *Network) hasTorchShapes(file map[string]tensor) bool {
	return !slices.ContainsFunc(n.Tensors(),
		func(t Tensor) bool { return !slices.Equal(file[t.Name].shape, torchShape(t)) })
}

// readTensors reads a safetensors file whose tensors may lie in any order.
func readTensors(file []byte) (map[string]tensor, error) {
	text, body, err := splitFile(file)
	if err != nil {
		return nil, err
	}
	var header map[string]json.RawMessage
	if err := json.Unmarshal(text, &header); err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	delete(header, "__metadata__")
	ts := map[string]tensor{}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		var head tensorHeader
		if json.Unmarshal(header[name], &head) == nil && head.DType != "F32" {
			return nil, fmt.Errorf("tensor %.40q is of type %.20q, want F32: float32", name, head.DType)
		}
		t, _, err := readTensor(name, header[name], body)
		if err != nil {
			return nil, fmt.Errorf("tensor %.40q: %w", name, err)
		}
		ts[name] = t
	}
	return ts, nil
}

// named returns the tensors under the network's names. If the file has other names, shapes decide,
// and among equal shapes the numbers in the names, as in 0.weight and 2.weight.
func (n *Network) named(
	given map[string]tensor, shapeOf func(Tensor) []int,
) (map[string]tensor, error) {
	byShape := map[string][]tensor{}
	for _, name := range slices.SortedFunc(maps.Keys(given), byNumbers) {
		shape := fmt.Sprint(given[name].shape)
		byShape[shape] = append(byShape[shape], given[name])
	}
	wanted := map[string][]string{}
	for _, t := range n.Tensors() {
		shape := fmt.Sprint(shapeOf(t))
		wanted[shape] = append(wanted[shape], t.Name)
	}
	out := map[string]tensor{}
	for _, t := range n.Tensors() {
		shape := fmt.Sprint(shapeOf(t))
		own, ok := given[t.Name]
		if same := byShape[shape]; !ok && len(same) == len(wanted[shape]) && differInNumbers(same) {
			own, ok = same[slices.Index(wanted[shape], t.Name)], true
		}
		if !ok {
			return nil, fmt.Errorf("tensor %s of shape %s is missing, and no other name tells which one it is; the file has %s",
				t.Name, shape, describeTensors(given))
		}
		own.name = t.Name
		out[t.Name] = own
	}
	if len(given) != len(out) {
		return nil, fmt.Errorf("%d tensors, want %d; the file has %s", len(given), len(out),
			describeTensors(given))
	}
	return out, nil
}

var numberForm = regexp.MustCompile(`[0-9]+`)

// byNumbers compares names by the numbers in them, so that layer 10 comes after layer 9.
func byNumbers(a, b string) int {
	x, y := numberForm.FindAllString(a, -1), numberForm.FindAllString(b, -1)
	for i := range min(len(x), len(y)) {
		if c := cmp.Or(cmp.Compare(len(x[i]), len(y[i])), cmp.Compare(x[i], y[i])); c != 0 {
			return c
		}
	}
	return cmp.Compare(a, b)
}

// differInNumbers reports whether names of tensors are equal but for their numbers.
func differInNumbers(ts []tensor) bool {
	form := func(t tensor) string { return numberForm.ReplaceAllString(t.name, "0") }
	return !slices.ContainsFunc(ts, func(t tensor) bool { return form(t) != form(ts[0]) })
}

// describeTensors lists the names and shapes of the first tensors.
func describeTensors(ts map[string]tensor) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(ts)) {
		if list = append(list, fmt.Sprintf("%.40s %v", name, ts[name].shape)); len(list) == 8 {
			return strings.Join(list, ", ") + " …"
		}
	}
	return strings.Join(list, ", ")
}

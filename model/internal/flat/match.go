package flat

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/encoding/safetensors"
)

// Match returns the given tensors renamed to the names in the layout. A tensor with a different
// name is matched by its shape. Tensors of equal shape are ordered by the numbers in their names,
// as in 0.weight and 2.weight.
func (l Layout) Match(
	given map[string]safetensors.Tensor, shapeOf func(Tensor) []int,
) (map[string]safetensors.Tensor, error) {
	byShape := map[string][]safetensors.Tensor{}
	for _, name := range slices.SortedFunc(maps.Keys(given), naturalCompare) {
		shape := fmt.Sprint(given[name].Shape)
		byShape[shape] = append(byShape[shape], given[name])
	}
	wanted := map[string][]string{}
	for _, t := range l {
		shape := fmt.Sprint(shapeOf(t))
		wanted[shape] = append(wanted[shape], t.Name)
	}
	out := map[string]safetensors.Tensor{}
	for _, t := range l {
		shape := fmt.Sprint(shapeOf(t))
		own, ok := given[t.Name]
		if same := byShape[shape]; !ok && len(same) == len(wanted[shape]) && differInNumbers(same) {
			own, ok = same[slices.Index(wanted[shape], t.Name)], true
		}
		if !ok {
			return nil, fmt.Errorf("tensor %s of shape %s is missing, and cannot be identified "+
				"unambiguously by its shape; the file has %s",
				t.Name, shape, DescribeTensors(given))
		}
		own.Name = t.Name
		out[t.Name] = own
	}
	if len(given) != len(out) {
		return nil, fmt.Errorf("found %d tensors, expected %d; the file has %s", len(given), len(out),
			DescribeTensors(given))
	}
	return out, nil
}

var digitsPattern = regexp.MustCompile(`[0-9]+`)

// naturalCompare compares names by the numbers in them, so that layer 10 comes after layer 9.
func naturalCompare(a, b string) int {
	x, y := digitsPattern.FindAllString(a, -1), digitsPattern.FindAllString(b, -1)
	for i := range min(len(x), len(y)) {
		if c := cmp.Or(cmp.Compare(len(x[i]), len(y[i])), cmp.Compare(x[i], y[i])); c != 0 {
			return c
		}
	}
	return cmp.Compare(a, b)
}

// differInNumbers reports whether the names of the tensors differ only in the numbers that they
// contain.
func differInNumbers(ts []safetensors.Tensor) bool {
	form := func(t safetensors.Tensor) string { return digitsPattern.ReplaceAllString(t.Name, "0") }
	return !slices.ContainsFunc(ts, func(t safetensors.Tensor) bool { return form(t) != form(ts[0]) })
}

// DescribeTensors lists the names and shapes of up to eight tensors, sorted by name, for use in
// error messages.
func DescribeTensors(ts map[string]safetensors.Tensor) string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(ts)) {
		if list = append(list, fmt.Sprintf("%.40s %v", name, ts[name].Shape)); len(list) == 8 {
			return strings.Join(list, ", ") + " …"
		}
	}
	return strings.Join(list, ", ")
}

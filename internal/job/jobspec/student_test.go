package jobspec

import (
	"testing"

	"choir.example/model/data"
)

func TestSmallStudentSuitsAnyImage(t *testing.T) {
	for _, shape := range [][]int{{1, 1}, {1, 300}, {3, 70, 3}, {5, 5}, {28, 28}, {32, 32, 3},
		{224, 224, 3}, {512, 512, 3}} {
		for _, label := range []data.Column{{Kind: data.Boolean}, {Kind: data.Numeric, Max: 1},
			{Kind: data.Category, Categories: []string{"a", "b", "c"}}} {
			label.Name = "y"
			s := &data.Schema{Name: "s", Unit: "image", Label: "y", Image: shape,
				Columns: []data.Column{label}}
			s.Complete()
			spec, err := SmallStudent(s).Spec(s.Input(), s.Classes())
			if err != nil {
				t.Fatalf("%v, %s: %v", shape, label.Kind, err)
			}
			if n, _ := spec.Compile(); n.Size() > 64_000 || n.Outputs() != s.Classes() {
				t.Errorf("%v, %s: %d parameters, %d outputs", shape, label.Kind, n.Size(), n.Outputs())
			}
		}
	}
}

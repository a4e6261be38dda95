package jobspec

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestSmallStudentSuitsAnyImage(t *testing.T) {
	for _, shape := range [][]int{{1, 1}, {1, 300}, {3, 70, 3}, {5, 5}, {28, 28}, {32, 32, 3},
		{224, 224, 3}, {512, 512, 3}} {
		for _, label := range []schemas.Column{{Kind: schemas.Boolean}, {Kind: schemas.Numeric, Max: 1},
			{Kind: schemas.Category, Categories: []string{"a", "b", "c"}}} {
			label.Name = "y"
			s := &schemas.Schema{Name: "s", Unit: "image", Label: "y", Image: shape,
				Columns: []schemas.Column{label}}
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

package catalogue

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/model/internal/nn"
)

func compile(t *testing.T, s nn.Spec) *nn.Network {
	t.Helper()
	n, err := s.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestSizesOfArchitectures checks the number of parameters against the paper of each architecture
// or the package's documentation, and that the architecture accepts other shapes.
func TestSizesOfArchitectures(t *testing.T) {
	for name, want := range map[string]int{
		"linear": 17, "logistic": 17, "svm": 17, "mlp": 199_210, "cnn": 1_663_370, "mobile": 37_610,
		"shuffle": 26_890,
		"strided": (25*16 + 16) + 32 + (9*16*32 + 32) + 64 + (7*7*32*10 + 10),
	} {
		s, err := Named(name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		if n := compile(t, s); n.Size() != want {
			t.Errorf("%s has %d parameters, want %d", name, n.Size(), want)
		}
		if s, err = Named(name, []int{32, 32, 3}, 7); err != nil {
			t.Fatal(err)
		}
		if n := compile(t, s); n.Outputs() != 7 || !reflect.DeepEqual(s.Input, []int{32, 32, 3}) {
			t.Errorf("%s of another shape: %v gives %d outputs", name, s.Input, n.Outputs())
		}
	}
	for want, s := range map[string]struct {
		name    string
		input   []int
		outputs int
	}{
		`architecture "resnet"; expected one of cnn, `:         {"resnet", nil, 0},
		"cnn: the input has 1 axes; expected 3":                {"cnn", []int{784}, 0},
		"mlp: the number of outputs is -1; expected 1 to 2^17": {"mlp", nil, -1},
		"cnn: model: layer maxpool4: kernel is 2, " +
			"which exceeds": {"cnn", []int{2, 2, 1}, 0},
		"mlp: model: input: the shape is [0]; expected axes of length 1 to 2^17 ": {"mlp", []int{0}, 0},
	} {
		if _, err := Named(s.name, s.input, s.outputs); err == nil ||
			!strings.HasPrefix(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// Architectures that read ids have exactly the parameters that their embedding tables and recurrent
// cells need.
func TestNamesOfIDs(t *testing.T) {
	for name, want := range map[string]int{
		"rnn":                  90*8 + (8+256+1)*256 + 257*90,
		"lstm":                 90*8 + (8+256+1)*1024 + (256+256+1)*1024 + 257*90,
		"text":                 1<<14*64 + 65*77,
		"recommend-mlp":        2000*64 + 129*128 + 129,
		"recommend-lstm":       2000*64 + (128+128+1)*512 + 129,
		"matrix-factorisation": 2000*33 + 1,
	} {
		s, err := Named(name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		if n := compile(t, s); n.Size() != want {
			t.Errorf("%s has %d parameters, want %d", name, n.Size(), want)
		}
	}
	s, err := Named("recommend-mlp", nil, 1, 6040, 3706)
	if err != nil || !slices.Equal(s.Layers[0].Rows, []int{6040, 3706}) {
		t.Errorf("with other tables: %v, %v", s, err)
	}
	if _, err := Named("text", nil, 2, 1, 2); err == nil {
		t.Error("text takes two kinds of ids")
	}
}

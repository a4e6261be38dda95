package model

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// A job may list hidden layers only for a perceptron. Listing them for an unknown or a different
// architecture is an error.
func TestHiddenIsForMLPAlone(t *testing.T) {
	for want, a := range map[string]Architecture{
		`architecture: architecture "mlpp"; expected one of`: {Name: "mlpp",
			Hidden: []int{32}},
		`architecture: hidden applies only to mlp and wide-deep, not to "cnn"`: {Name: "cnn",
			Hidden: []int{32}},
		`architecture: hidden applies only to mlp and wide-deep, not to "logistic"`: {Name: "logistic",
			Hidden: []int{}},
		`architecture: hidden applies only to mlp and wide-deep, not to ""`: {Hidden: []int{32}},
		"architecture: set either name or layers":                           {},
		"architecture: both name and layers are set; set only one of them": {Name: "mlp",
			Layers: []LayerSpec{{Kind: "dense", Units: 2}}},
		"architecture: model: layer layers.0: units is -1; " +
			"expected 1 to": {Name: "mlp", Hidden: []int{-1}},
	} {
		if _, err := a.Spec([]int{4}, 2); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", a, err, want)
		}
	}
	if s, err := (Architecture{Name: "mlp", Hidden: []int{7}}).Spec([]int{4}, 2); err != nil ||
		s.Layers[0].Units != 7 {
		t.Errorf("%+v, %v", s, err)
	}
}

// An empty list of hidden layers differs from an absent list: it means a perceptron without hidden
// layers, both in a job's JSON and in a model file.
func TestNoHiddenLayers(t *testing.T) {
	for text, layers := range map[string]int{`{"name":"mlp"}`: 3, `{"name":"mlp","hidden":[]}`: 1,
		`{"name":"mlp","hidden":[5]}`: 2} {
		var a Architecture
		if err := json.Unmarshal([]byte(text), &a); err != nil {
			t.Fatal(err)
		}
		if again, err := json.Marshal(a); err != nil || string(again) != text {
			t.Errorf("%s, %v, want %s", again, err, text)
		}
		s, err := a.Spec([]int{3}, 1)
		if err != nil || len(s.Layers) != layers {
			t.Fatalf("%s: %+v, %v", text, s, err)
		}
		m := small(t, "float32")
		m.Network = compile(t, s)
		m.Params = m.Network.Initial(1)
		if again, err := Decode(encode(t, m)); err != nil || !reflect.DeepEqual(again, m) {
			t.Errorf("%s: %+v, %v", text, again, err)
		}
	}
}

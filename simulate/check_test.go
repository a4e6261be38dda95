package simulate

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/config/setting"
	"choir.example/model"
	"choir.example/simulate/attack"
	"choir.example/simulate/dataset"
)

// Errors name the invalid setting by its key in experiment files.
func TestRefusalsNameTheirSetting(t *testing.T) {
	for path, change := range map[string]func(x *Experiment){
		"rounds": func(x *Experiment) { x.Rounds = -1 },
		"data.name": func(x *Experiment) {
			x.Own.Data, x.Data = nil,
				dataset.DataSettings{Name: "mnits"}
		},
		"data.path": func(x *Experiment) {
			x.Own.Data, x.Data = nil,
				dataset.DataSettings{Name: "mnist"}
		},
		"data.public": func(x *Experiment) { x.Data.Public = .5 },
		"partition.alpha": func(x *Experiment) {
			x.Partition.Kind,
				x.Partition.Alpha = "dirichlet", -1
		},
		"partition.shards": func(x *Experiment) {
			x.Partition.Kind, x.Partition.Shards = "iid",
				3
		},
		"fleet.bandwidth.latency":     func(x *Experiment) { x.Fleet.Bandwidth.Latency = -1 },
		"fleet.speed.classes.1.share": func(x *Experiment) { x.Fleet.Speed.Classes = []DeviceClass{{Factor: 1}, {Share: 2, Factor: 1}} },
		"fleet.liars.attack":          func(x *Experiment) { x.Fleet.Liars = attack.Settings{Attack: "lie", Nodes: 1} },
		"architecture.name":           func(x *Experiment) { x.Architecture = model.Architecture{Name: "mpl"} },
		"architecture.layers.0.units": func(x *Experiment) {
			x.Architecture = model.Architecture{Layers: []model.LayerSpec{{Kind: "dense", Units: -1}},
				Loss: "softmax"}
		},
		"local.batch":                 func(x *Experiment) { x.Local.Batch = -1 },
		"local.optimiser.kind":        func(x *Experiment) { x.Local.Optimiser.Kind = "adma" },
		"strategy.mu":                 func(x *Experiment) { x.Strategy.Name = "fedprox" },
		"robust.f":                    func(x *Experiment) { x.Robust.Rule, x.Robust.F = "krum", 1000 },
		"compression.bits":            func(x *Experiment) { x.Compression.Bits = 1 },
		"privacy.clip":                func(x *Experiment) { x.Privacy.Clip = -1 },
		"cohort.nodes":                func(x *Experiment) { x.Cohort.Nodes = 1000 },
		"evaluation.personal.holdout": func(x *Experiment) { x.Evaluation.Personal.Holdout = 1 },
	} {
		x := small()
		change(&x)
		var about *setting.Error
		if err := Check(x, RunConfig{}); !errors.As(err, &about) || about.Path != path {
			t.Errorf("%s: %v is about %+v", path, err, about)
		}
		if !hasKey(reflect.TypeFor[Experiment](), path) {
			t.Errorf("an experiment has no %s", path)
		}
	}
}

// hasKey reports whether the type has a field for a dotted key.
func hasKey(t reflect.Type, path string) bool {
	key, rest, more := strings.Cut(path, ".")
	if t.Kind() == reflect.Slice {
		return hasKey(t.Elem(), rest)
	}
	for i := range t.NumField() {
		if t.Field(i).Tag.Get("yaml") == key {
			return !more || hasKey(t.Field(i).Type, rest)
		}
	}
	return false
}

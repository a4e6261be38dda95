package jobfile

import (
	"encoding/json"
	"reflect"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/jobspec"
	"choir.example/internal/setting"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// variants are the keys that say in which forms a job releases its model, and how good they must
// be.
type variants struct {
	GateInt8           float64            `yaml:"gate_int8"`
	Prune              cli.Percent        `yaml:"prune"`
	GatePruned         float64            `yaml:"gate_pruned"`
	GateStudent        float64            `yaml:"gate_student"`
	Student            model.Architecture `yaml:"student"`
	StudentHidden      uint32             `yaml:"student_hidden"`
	StudentRows        uint32             `yaml:"student_rows"`
	StudentTemperature float64            `yaml:"student_temperature"`
	StudentEpochs      uint32             `yaml:"student_epochs"`
	// nil: usualStudentRate or the job's own
	StudentRate float64 `yaml:"student_rate"`
}

func usualVariants() variants {
	return variants{GateInt8: 0.002, GatePruned: 0.005, GateStudent: 0.01, StudentRows: 20_000,
		StudentTemperature: 2, StudentEpochs: 15, StudentRate: usualStudentRate}
}

// usualStudentRate is for plain SGD. A student that reads ids, texts or images trains with the
// job's own optimiser, and usually with its rate.
const usualStudentRate = 0.3

// into writes the keys into a job's specification.
func (v *variants) into(spec *choirv1.JobSpec, schema *data.Schema) error {
	for _, g := range []struct {
		key   string
		value float64
		into  *int64
	}{{"gate_int8", v.GateInt8, &spec.GateInt8Ppm}, {"gate_pruned", v.GatePruned, &spec.GatePrunedPpm},
		{"gate_student", v.GateStudent, &spec.GateStudentPpm}} {
		if g.value < 0 || g.value > 1 {
			return setting.Errorf(g.key, " is %v, want how much a variant may lose, 0 to 1", g.value)
		}
		*g.into = int64(g.value*1e6 + 0.5)
	}
	if spec.PrunePercent = uint32(v.Prune); spec.PrunePercent == 0 {
		spec.GatePrunedPpm = 0 // coordinators of protocol 1 do not know the field
	}
	spec.StudentHidden, spec.StudentRows, spec.StudentEpochs = v.StudentHidden, v.StudentRows,
		v.StudentEpochs
	spec.StudentTemperature = v.StudentTemperature
	spec.StudentRate = v.StudentRate
	if schema != nil && !jobspec.IsPlain(schema) && v.StudentRate == usualStudentRate {
		spec.StudentRate = 0
	}
	if reflect.DeepEqual(v.Student, model.Architecture{}) {
		return nil
	}
	var err error
	spec.Student, err = json.Marshal(v.Student)
	return err
}

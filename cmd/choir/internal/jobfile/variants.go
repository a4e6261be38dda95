package jobfile

import (
	"encoding/json"
	"reflect"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/setting"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// variants are the keys that say in which forms a job releases its model, and how good they must
// be.
type variants struct {
	// how much int8 quantisation may lose against float32: in AUC, accuracy or NDCG, or as a share of
	// the RMSE. A variant that loses more is not published
	GateInt8 float64 `yaml:"gate_int8"`
	// share of the weights that the variant pruned-int8 lacks, such as 50%; 0% makes no such variant
	Prune       cli.Percent `yaml:"prune"`
	GatePruned  float64     `yaml:"gate_pruned"`  // as gate_int8, for pruned-int8
	GateStudent float64     `yaml:"gate_student"` // as gate_int8, for the students
	// architecture of the student, a smaller network that is distilled from the model. It learns from
	// synthetic rows; for texts, histories and images it needs public rows
	Student model.Architecture `yaml:"student"`
	// width of the student if the key student is absent; 0 means half of the model's
	StudentHidden uint32 `yaml:"student_hidden"`
	StudentRows   uint32 `yaml:"student_rows"` // number of synthetic rows that the student learns from
	// temperature of the distillation
	StudentTemperature float64 `yaml:"student_temperature"`
	StudentEpochs      uint32  `yaml:"student_epochs"` // passes of the student over its rows
	// the student's learning rate. A student that reads ids, texts or images uses local.learning_rate
	// unless this is changed
	StudentRate float64 `yaml:"student_rate"`
}

func usualVariants() variants {
	return variants{GateInt8: 0.002, GatePruned: 0.005, GateStudent: 0.01, StudentRows: 20_000,
		StudentTemperature: 2, StudentEpochs: 15, StudentRate: jobspec.UsualStudentRate}
}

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
	if schema != nil && !jobspec.IsPlain(schema) && v.StudentRate == jobspec.UsualStudentRate {
		spec.StudentRate = 0
	}
	if reflect.DeepEqual(v.Student, model.Architecture{}) {
		return nil
	}
	var err error
	spec.Student, err = json.Marshal(v.Student)
	return err
}

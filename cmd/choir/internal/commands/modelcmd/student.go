package modelcmd

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/compress"
)

// StudentFlags are the flags that configure distillation: the student's architecture and its
// training data.
type StudentFlags struct {
	Student        string `help:"The student's architecture: hidden layer widths such as 64,32, a name such as mobile, a YAML file in the format of a job file's student section, or none. Default: chosen from the schema." placeholder:"ARCHITECTURE" group:"Distillation:"`
	StudentEpochs  uint32 `help:"Number of epochs to train the student. Default: 15. With --teacher-outputs, the default is higher for a small data set, and lower for a recommender with many rows." placeholder:"N" group:"Distillation:"`
	Public         string `help:"Rows to distil the student on. They need no labels." placeholder:"FILE" type:"path" group:"Distillation:"`
	TeacherOutputs string `help:"A CSV or .npy file with the teacher's prediction for each row of --public (or of --validation, if there is no --public). The teacher can be any model. Use this flag instead of a model file." placeholder:"FILE" type:"path" group:"Distillation:"`
	TeacherGives   string `help:"Whether --teacher-outputs contains logits or probabilities. Applies to classifiers and recommenders. Default: detected from the values." enum:"logits,probabilities," default:"" group:"Distillation:"`
}

// noStudent is the value of --student that disables distillation.
const noStudent = "none"

// maxEpochs is the maximum for --student-epochs, the same as for student_epochs in a job file.
const maxEpochs = 1000

// check rejects flags that conflict with each other or with the model file. The file argument is
// empty if the user gave no model file.
func (f *StudentFlags) check(file string) error {
	switch {
	case file == "" && f.TeacherOutputs == "":
		return usererr.Usage("the model file is missing",
			"pass an .onnx or .safetensors file, or a model's predictions with --teacher-outputs")
	case file != "" && f.TeacherOutputs != "":
		return usererr.Usage("a model file cannot be combined with --teacher-outputs", "")
	case f.Student == noStudent && f.Public+f.TeacherOutputs != "":
		return usererr.Usage(
			"--student none cannot be combined with --public or --teacher-outputs", "")
	case f.TeacherGives != "" && f.TeacherOutputs == "":
		return usererr.Usage("--teacher-gives requires --teacher-outputs", "")
	case f.StudentEpochs > maxEpochs:
		return usererr.Usage(fmt.Sprintf("--student-epochs is %d; expected at most %d", f.StudentEpochs,
			maxEpochs), "")
	}
	return nil
}

// applyToPush copies the distillation flags into p, which describes the model to push. p.Model must
// already be set. If the model was imported from another program, applyToPush requests a student by
// default, whether or not --public is given.
func (f *StudentFlags) applyToPush(p *jobfile.Pushed, imported bool) (err error) {
	switch {
	// With --teacher-outputs, the pushed model is itself a student, so no further student is
	// requested.
	case f.TeacherOutputs != "":
		if p.Validation != "" && (f.Public == "" || jobfile.SameFile(f.Public, p.Validation)) {
			fmt.Fprintln(p.Stderr, "the release's metrics will be unreliable, because the student was "+
				"trained on most of the validation rows; rely on the metrics above instead")
		}
		return nil
	case f.Student == noStudent && compress.Synthesises(p.Model.Schema):
		// The user passed `--student none`, so disable the student explicitly in the job. For this
		// kind of schema, the coordinators would otherwise train a student on synthetic rows.
		p.Student.Name = jobspec.NoStudent
		return nil
	}
	p.Public = f.Public
	p.WantsStudent = (imported || f.Student != "") && f.Student != noStudent
	p.StudentEpochs = f.StudentEpochs
	p.Student, err = f.architecture()
	return err
}

// architecture parses --student. It returns the zero value if the flag is unset or "none".
func (f *StudentFlags) architecture() (a model.Architecture, err error) {
	switch {
	case f.Student == "" || f.Student == noStudent:
		return a, nil
	case modelfile.IsArchitecture(f.Student):
		return model.Architecture{Name: f.Student}, nil
	case strings.ContainsAny(f.Student, "./"):
		return a, usererr.FileError("student", yamlfile.Read(f.Student, &a))
	}
	for word := range strings.SplitSeq(f.Student, ",") {
		width, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || width < 1 {
			return a, usererr.Usage(fmt.Sprintf("--student is %.40q; expected widths such as 64,32, a "+
				"YAML file, or one of %s", f.Student, strings.Join(model.Architectures(), ", ")), "")
		}
		a.Name, a.Hidden = "mlp", append(a.Hidden, width)
	}
	return a, nil
}

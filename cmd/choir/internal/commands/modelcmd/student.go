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

// StudentFlags say what a student is, and what it learns from.
type StudentFlags struct {
	Student        string `help:"The student: widths of hidden layers such as 64,32, a name such as mobile, a YAML file with what a job's key student has, or none. Default: one that suits the schema." placeholder:"ARCHITECTURE"`
	StudentEpochs  uint32 `help:"Passes of the student over its rows. Default: 15; with --teacher-outputs more for few rows, and fewer for a recommender with many." placeholder:"N"`
	Public         string `help:"Rows that the student learns from. They need no labels." placeholder:"FILE" type:"path"`
	TeacherOutputs string `help:"What any model answered to each row of --public, or else of --validation: a CSV or .npy file. It replaces the model file." placeholder:"FILE" type:"path"`
	TeacherGives   string `help:"What these outputs are, for a label with classes or items: logits or probabilities. Default: detected." enum:"logits,probabilities," default:""`
}

// noStudent is the value of --student for no student.
const noStudent = "none"

// maxEpochs is the bound of a job's key student_epochs.
const maxEpochs = 1000

// check refuses flags that do not go with each other, or with the model file, which may be empty.
func (f *StudentFlags) check(file string) error {
	switch {
	case file == "" && f.TeacherOutputs == "":
		return usererr.Usage("the model file is missing",
			"name an .onnx or .safetensors file, or give a model's answers with --teacher-outputs")
	case file != "" && f.TeacherOutputs != "":
		return usererr.Usage("both a model file and --teacher-outputs, want one teacher", "")
	case f.Student == noStudent && f.Public+f.TeacherOutputs != "":
		return usererr.Usage(
			"--student is none, and --public and --teacher-outputs are for a student", "")
	case f.TeacherGives != "" && f.TeacherOutputs == "":
		return usererr.Usage("--teacher-gives is for --teacher-outputs", "")
	case f.StudentEpochs > maxEpochs:
		return usererr.Usage(fmt.Sprintf("--student-epochs is %d, want at most %d", f.StudentEpochs,
			maxEpochs), "")
	}
	return nil
}

// applyToPush writes the flags into a push, which has its model. An imported model gets a student
// even without public rows.
func (f *StudentFlags) applyToPush(p *jobfile.Pushed, imported bool) (err error) {
	switch {
	case f.TeacherOutputs != "": // the flags have made the model
		if p.Validation != "" && (f.Public == "" || jobfile.SameFile(f.Public, p.Validation)) {
			fmt.Fprintln(p.Stderr, "the release is measured on all validation rows, most of which the "+
				"student has learnt from; trust the figures above")
		}
		return nil
	case f.Student == noStudent && compress.Synthesises(p.Model.Schema):
		p.Student.Name = jobspec.NoStudent // others have none without public rows
		return nil
	}
	p.Public = f.Public
	p.WantsStudent = (imported || f.Student != "") && f.Student != noStudent
	p.StudentEpochs = f.StudentEpochs
	p.Student, err = f.architecture()
	return err
}

// architecture reads --student. It is zero without the flag.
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
			return a, usererr.Usage(fmt.Sprintf("--student is %.40q, want widths such as 64,32, "+
				"a YAML file, or one of %s", f.Student, strings.Join(model.Architectures(), ", ")), "")
		}
		a.Name, a.Hidden = "mlp", append(a.Hidden, width)
	}
	return a, nil
}

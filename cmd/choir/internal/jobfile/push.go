package jobfile

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/readers"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/rpc"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// Pushed is a model that was trained elsewhere, with the options for releasing it through choir
// model push.
type Pushed struct {
	Model      *model.Model
	Name       string         // model name of the release
	Canary     cli.Percent    // share of the nodes that get the release first
	Prune      cli.Percent    // sparsity of the pruned-int8 variant; 0 for no such variant
	Validation string         // file of rows for evaluating variants; if empty, nodes evaluate them
	Format     readers.Format // format of the Validation and Public files
	CSV        readers.CSV
	Masks      mechanism.Masks // secure aggregation settings for the nodes' evaluations

	Student       model.Architecture // the zero value selects the default student
	StudentEpochs uint32             // 0 selects the default
	Public        string             // optional file of rows for distilling the student
	// WantsStudent is true if a student is requested. If no Public file is given, the student is
	// then distilled on some of the validation rows.
	WantsStudent bool
	Stderr       io.Writer // receives notes about the distillation rows
}

// maxSetBytes returns the maximum total size of the validation and public data sets in bytes. Image
// data sets are sent separately from the job, so their limit is higher. That limit is enough for
// the largest permitted number of images, even without lossy compression.
func (p *Pushed) maxSetBytes() int {
	if p.Model.Schema.ImageInput() != "" {
		return rpc.MaxPushedSets
	}
	return maxSetBytes(p.Model.Schema.Encode())
}

// Job returns the encoded model file, and a request for a job that releases the model without
// training it. The job's name is a hash of the model and its push options, so repeating a push
// gives the same name. Settings that p does not specify have the same defaults as in a job file.
func (p *Pushed) Job() (req *choirv1.SubmitJobRequest, file []byte, err error) {
	if file, err = p.Model.Encode(); err != nil {
		return nil, nil, err
	}
	j := job.ForPush(p.Model, p.Prune, p.Student, p.StudentEpochs)
	j.Model, j.Canary, j.GateAnswers = p.Name, p.Canary, new(true)
	if e := p.Model.External; e != nil {
		j.TrainerCode = e.CodeSpec()
	}
	req = &choirv1.SubmitJobRequest{FitDuration: true}
	// The secure aggregation settings are hashed into the job name. A push with secure aggregation
	// therefore creates a new job, even if the same model was already pushed without it.
	masks := ""
	if m := p.Masks; m.On {
		j.Privacy.Updates, j.Privacy.HideAmong = mechanism.Masked, m.HideAmong
		j.Privacy.Colluders = cmp.Or(mechanism.Colluders(m.Colluders), mechanism.NoColluders)
		j.MinimumCohort = max(j.MinimumCohort, uint32(m.LeastSum()), mechanism.MinGroup)
		masks = fmt.Sprintf(" masked %d %d", m.HideAmong, m.Colluders)
	}
	if p.Validation != "" {
		req.Validation, err = readSet(p.Validation, p.Model.Schema, p.Format, p.CSV, p.maxSetBytes())
		if err != nil {
			return nil, nil, err
		}
	}
	if err := p.readPublic(req); err != nil {
		return nil, nil, err
	}
	j.Name = fmt.Sprintf("push-%.6x", sha256.Sum256(fmt.Appendf(file, "%q %d %s%s%s", p.Name, p.Prune,
		req.Validation, masks, p.studentSuffix(req.Public))))
	if req.Spec, err = j.Spec(p.Model.Schema); err != nil {
		return nil, nil, err
	}
	req.Spec.Differences = jobspec.CanUseDifferences(req.Spec)
	stateProtocol(req.Spec)
	return req, file, nil
}

// studentSuffix encodes the settings of the student model. The result is hashed into the job name,
// so that pushes with different students get different job names. It is nil for the default
// student.
func (p *Pushed) studentSuffix(public []byte) []byte {
	student, _ := json.Marshal(p.Student) // cannot fail: only numbers and strings
	if string(student) == "{}" && p.StudentEpochs == 0 && public == nil {
		return nil
	}
	return fmt.Appendf(student, " %d %s", p.StudentEpochs, public)
}
